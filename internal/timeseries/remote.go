package timeseries

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
	"google.golang.org/grpc"

	seriesv1 "github.com/musterhq/muster/proto/muster/series/v1"
)

// maxWarnings limits the warnings of one call.
const maxWarnings = 8

var errInvalidSeries = errors.New("the response has a series that is malformed, unsorted or not selected")

// Remote returns a client of a SeriesService. Select reads the whole stream before it returns, so every error is
// known before the first series, as the secondaries of storage.NewMergeQuerier require. Errors keep their gRPC
// status, except that an exceeded limit becomes ErrLimit.
func Remote(conn grpc.ClientConnInterface) storage.Queryable {
	return remote{seriesv1.NewSeriesServiceClient(conn)}
}

type remote struct {
	client seriesv1.SeriesServiceClient
}

func (r remote) Querier(mint, maxt int64) (storage.Querier, error) {
	return querier{r, mint, maxt}, nil
}

func (r remote) selectSeries(ctx context.Context, sel *selector) (*seriesSet, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := r.client.Select(ctx, &seriesv1.SelectRequest{Selector: sel.proto(), LabelsOnly: sel.labelsOnly})
	if err != nil {
		return nil, remoteError(err)
	}
	set, budget := &seriesSet{}, newBudget(ctx, maxSelectBytes)
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			set.list = limited(set.list, sel.limit)
			return set, nil
		}
		if err != nil {
			return nil, remoteError(err)
		}
		addWarnings(&set.warnings, response.GetWarnings())
		for _, part := range response.GetSeries() {
			if err := set.receive(part, sel, budget); err != nil {
				return nil, err
			}
		}
	}
}

// receive adds a part of the stream. It verifies the labels, because the matchers enforce the caller's namespaces
// and merging depends on the order.
func (s *seriesSet) receive(part *seriesv1.Series, sel *selector, budget *budget) error {
	bytes := 0
	if !part.GetContinued() {
		if len(part.GetLabels())%2 != 0 || slices.ContainsFunc(part.GetLabels(), func(text string) bool { return len(text) > maxLabelBytes }) {
			return errInvalidSeries
		}
		l := labels.FromStrings(part.GetLabels()...)
		if n := len(s.list); hasDuplicates(l) || !sel.matches(l) || (n > 0 && labels.Compare(s.list[n-1].labels, l) >= 0) {
			return errInvalidSeries
		}
		s.list, bytes = append(s.list, &series{labels: l, selector: sel}), seriesOverhead+int(l.ByteSize())
	}
	if len(s.list) == 0 {
		return errInvalidSeries
	}
	last := s.list[len(s.list)-1]
	for _, c := range part.GetChunks() {
		last.chunks = append(last.chunks, chunk{clampTime(c.GetMinTime()), clampTime(c.GetMaxTime()), c.GetXor(), c.GetDownsampled()})
		bytes += chunkOverhead + len(c.GetXor())
	}
	return budget.spend(bytes)
}

func (r remote) selectLabels(ctx context.Context, sel *selector, name string) (values []string, warnings annotations.Annotations, err error) {
	response, err := r.client.Labels(ctx, &seriesv1.LabelsRequest{Selector: sel.proto(), Name: name})
	if err != nil {
		return nil, nil, remoteError(err)
	}
	addWarnings(&warnings, response.GetWarnings())
	slices.Sort(response.GetValues())
	return limited(slices.Compact(response.GetValues()), sel.limit), warnings, nil
}

func (sel *selector) proto() *seriesv1.Selector {
	p := &seriesv1.Selector{MinTime: sel.mint, MaxTime: sel.maxt, Limit: uint32(min(sel.limit, math.MaxInt32))}
	for _, m := range sel.matchers {
		p.Matchers = append(p.Matchers, &seriesv1.Matcher{Type: seriesv1.MatchType(m.Type + 1), Name: m.Name, Value: m.Value})
	}
	return p
}

func addWarnings(warnings *annotations.Annotations, texts []string) {
	for _, text := range texts {
		if len(*warnings) < maxWarnings {
			warnings.Add(fmt.Errorf("%.500s", text))
		}
	}
}
