package timeseries

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/testing/randtest"
	seriesv1 "github.com/musterhq/muster/proto/muster/series/v1"
)

func TestHintsAndLimits(t *testing.T) {
	s := open(t, Config{})
	commitRange(t, s.NewBatch(), epoch, epoch+hour, constant(1), named("a", "x", "1"), named("b", "y", "1"))
	s.flush()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, queryable := range []storage.Queryable{s, serve(t, s)} {
		q, ctx := querierOf(t, queryable, epoch+minute, math.MaxInt64), t.Context()
		got := expand(t, q.Select(ctx, true, &storage.SelectHints{Start: epoch, End: epoch + minute, Limit: 1}))
		if want := map[string][]sample{named("a", "x", "1").String(): {{epoch + minute, 1}}}; !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		if set := q.Select(ctx, true, &storage.SelectHints{Func: "series"}); !set.Next() || len(set.At().(*series).chunks) > 0 {
			t.Error("a listing must have series without chunks")
		}
		if names, _, err := q.LabelNames(ctx, nil, equal("__name__", "b")); !slices.Equal(names, []string{"__name__", "y"}) {
			t.Errorf("got names %v, %v", names, err)
		}
		if values, _, err := q.LabelValues(ctx, "__name__", &storage.LabelHints{Limit: 1}); !slices.Equal(values, []string{"a"}) {
			t.Errorf("got values %v, %v", values, err)
		}
		if q.Select(canceled, true, nil).Err() == nil {
			t.Error("Select ignores cancellation")
		}
		ctx = WithBudget(ctx, 1000)
		first, second := q.Select(ctx, true, nil).Err(), q.Select(ctx, true, nil).Err()
		if first != nil || !errors.Is(second, ErrLimit) {
			t.Errorf("a shared budget gives %v, and then %v", first, second)
		}
	}
	for _, matchers := range [][]*labels.Matcher{{equal("x", strings.Repeat("x", maxMatcherBytes))}, slices.Repeat([]*labels.Matcher{equal("x", "1")}, maxMatchers+1)} {
		if err := selectAll(t, serve(t, s), matchers...).Err(); !errors.Is(err, ErrLimit) {
			t.Errorf("a large selector gives %v", err)
		}
	}
}

func TestLimitCrossesGRPC(t *testing.T) {
	typed := limitStatus(errors.New("any wording"))
	other := status.Error(codes.ResourceExhausted, "grpc: received message larger than max")
	for err, want := range map[error]bool{typed: true, other: false} {
		if got := errors.Is(remoteError(err), ErrLimit); got != want {
			t.Errorf("%v: is ErrLimit: %t, want %t", err, got, want)
		}
	}
}

func TestLongSeriesSpansMessages(t *testing.T) {
	s, random := open(t, Config{}), randtest.New(t)
	commitRange(t, s.NewBatch(), epoch, epoch+7*day, func(int64) float64 { return random.Float64() }, named("a"), named("b"))
	if !reflect.DeepEqual(expand(t, selectAll(t, serve(t, s))), expand(t, selectAll(t, s))) {
		t.Error("the remote result differs")
	}
}

func TestMergeOfNodes(t *testing.T) {
	shared := named("shared")
	old := Remote(dial(t, seriesv1.UnimplementedSeriesServiceServer{}))
	if err := selectAll(t, old).Err(); status.Code(err) != codes.Unimplemented {
		t.Errorf("an old node gives %v", err)
	}
	nodes := []storage.Queryable{old}
	for i := range int64(2) {
		s := open(t, Config{})
		commitRange(t, s.NewBatch(), epoch+i*minute, epoch+(i+2)*minute, constant(1), shared, named(fmt.Sprint("own", i)))
		nodes = append(nodes, serve(t, s))
	}
	merged := storage.QueryableFunc(func(mint, maxt int64) (storage.Querier, error) {
		var queriers []storage.Querier
		for _, node := range nodes {
			queriers = append(queriers, querierOf(t, node, mint, maxt))
		}
		return storage.NewMergeQuerier(nil, queriers, storage.ChainedSeriesMerge), nil
	})
	// The second path serves a Queryable that is not a Store.
	for _, queryable := range []storage.Queryable{merged, serve(t, merged)} {
		set := selectAll(t, queryable)
		if got := expand(t, set); len(got) != 3 || len(got[shared.String()]) != 12 || len(set.Warnings()) != 1 {
			t.Errorf("got %v with warnings %v", got, set.Warnings())
		}
	}
}

type fixedResponse struct {
	seriesv1.UnimplementedSeriesServiceServer
	series []*seriesv1.Series
}

func (f fixedResponse) Select(_ *seriesv1.SelectRequest, stream seriesv1.SeriesService_SelectServer) error {
	return stream.Send(&seriesv1.SelectResponse{Series: f.series})
}

func TestRemoteRejectsInvalidResponses(t *testing.T) {
	own := []string{"namespace", "a"}
	for name, list := range map[string][]*seriesv1.Series{
		"other namespace": {{Labels: []string{"namespace", "b"}}},
		"duplicate label": {{Labels: append(own, own...)}},
		"long label":      {{Labels: append(own, "x", strings.Repeat("x", maxLabelBytes+1))}},
		"odd labels":      {{Labels: own[:1]}},
		"unsorted":        {{Labels: own}, {Labels: own}},
		"no first part":   {{Continued: true}},
		"empty chunk":     {{Labels: own, Chunks: []*seriesv1.Chunk{{}}}},
		"short chunk":     {{Labels: own, Chunks: []*seriesv1.Chunk{{Xor: []byte{0, 9, 1}}}}},
	} {
		set := selectAll(t, Remote(dial(t, fixedResponse{series: list})), equal("namespace", "a"))
		if set.Err() == nil && (!set.Next() || set.At().Iterator(nil).Err() == nil) {
			t.Errorf("%s: no error", name)
		}
	}
}
