package timeseries

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	seriesv1 "github.com/musterhq/muster/proto/muster/series/v1"

	"github.com/musterhq/muster/internal/process/fair"
)

const (
	// sharedCalls and spareCalls bound the service's memory. Additional calls wait, and tenants take turns.
	sharedCalls, spareCalls = 2, 4
	// tenantKey is the metadata that names a call's tenant.
	tenantKey = "muster-tenant-bin"
	// messageBytes is the size at which a response is sent.
	messageBytes = 256 << 10
	// maxMatchers and maxMatcherBytes bound the cost of compiling and evaluating a selector.
	maxMatchers, maxMatcherBytes = 128, 256 << 10
)

// Service implements muster.series.v1.SeriesService.
type Service struct {
	seriesv1.UnimplementedSeriesServiceServer
	queryable storage.Queryable
	slots     *fair.Slots
}

// NewService returns a Service that serves the float samples of a Queryable.
func NewService(queryable storage.Queryable) *Service {
	return &Service{queryable: queryable, slots: fair.NewSlots(sharedCalls, spareCalls)}
}

// WithTenant returns a context under which remote stores charge their calls to a tenant.
func WithTenant(ctx context.Context, tenant string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, tenantKey, tenant)
}

// Select streams the matching series.
func (s *Service) Select(request *seriesv1.SelectRequest, stream seriesv1.SeriesService_SelectServer) error {
	ctx, sel := stream.Context(), request.GetSelector()
	return s.query(ctx, sel, func(q storage.Querier, matchers []*labels.Matcher) error {
		hints := &storage.SelectHints{Start: sel.GetMinTime(), End: sel.GetMaxTime(), Limit: int(sel.GetLimit())}
		if request.GetLabelsOnly() {
			hints.Func = labelsOnlyFunc
		}
		set := q.Select(ctx, true, hints, matchers...)
		out := sender{stream: stream, response: &seriesv1.SelectResponse{}}
		for set.Next() {
			var chunks []chunk
			var err error
			if !request.GetLabelsOnly() {
				if chunks, err = chunksOf(set.At()); err != nil {
					return err
				}
			}
			if err := out.add(set.At().Labels(), chunks); err != nil {
				return err
			}
		}
		if err := set.Err(); err != nil {
			return err
		}
		out.response.Warnings = warningTexts(set.Warnings())
		return stream.Send(out.response)
	})
}

// Labels returns label names or values.
func (s *Service) Labels(ctx context.Context, request *seriesv1.LabelsRequest) (*seriesv1.LabelsResponse, error) {
	response := &seriesv1.LabelsResponse{}
	err := s.query(ctx, request.GetSelector(), func(q storage.Querier, matchers []*labels.Matcher) (err error) {
		hints := &storage.LabelHints{Limit: int(request.GetSelector().GetLimit())}
		var warnings annotations.Annotations
		if request.GetName() == "" {
			response.Values, warnings, err = q.LabelNames(ctx, hints, matchers...)
		} else {
			response.Values, warnings, err = q.LabelValues(ctx, request.GetName(), hints, matchers...)
		}
		response.Warnings = warningTexts(warnings)
		return err
	})
	return response, err
}

// query runs a call in a concurrency slot, and converts its error to a gRPC status.
func (s *Service) query(ctx context.Context, sel *seriesv1.Selector, run func(storage.Querier, []*labels.Matcher) error) error {
	tenant := strings.Join(metadata.ValueFromIncomingContext(ctx, tenantKey), "")
	release, err := s.slots.Acquire(ctx, tenant)
	if err != nil {
		return status.FromContextError(err).Err()
	}
	defer release()
	matchers, err := parseMatchers(sel.GetMatchers())
	if err != nil {
		return err
	}
	q, err := s.queryable.Querier(sel.GetMinTime(), sel.GetMaxTime())
	if err == nil {
		defer q.Close()
		err = run(q, matchers)
	}
	if errors.Is(err, ErrLimit) {
		return limitStatus(err)
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.FromContextError(err).Err()
}

func parseMatchers(list []*seriesv1.Matcher) ([]*labels.Matcher, error) {
	var matchers []*labels.Matcher
	bytes := 0
	for _, m := range list {
		bytes += len(m.GetName()) + len(m.GetValue())
		if bytes > maxMatcherBytes || len(list) > maxMatchers {
			return nil, limitStatus(fmt.Errorf("%w: a selector may have %d matchers with %d KiB in total",
				ErrLimit, maxMatchers, maxMatcherBytes>>10))
		}
		if m.GetType() < seriesv1.MatchType_MATCH_TYPE_EQUAL || m.GetType() > seriesv1.MatchType_MATCH_TYPE_NOT_REGEXP {
			return nil, status.Errorf(codes.InvalidArgument, "unknown matcher type %d", m.GetType())
		}
		// Both enumerations have the same order.
		matcher, err := labels.NewMatcher(labels.MatchType(m.GetType()-1), m.GetName(), m.GetValue())
		if err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "invalid matcher: %v", err)
		}
		matchers = append(matchers, matcher)
	}
	return matchers, nil
}

// chunksOf returns a Store's chunks without decoding them, and encodes the samples of any other series.
func chunksOf(s storage.Series) ([]chunk, error) {
	if stored, ok := s.(*series); ok {
		return stored.chunks, nil
	}
	var e encoder
	it := s.Iterator(nil)
	for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
		if kind == chunkenc.ValFloat {
			e.append(it.At())
		}
	}
	e.close()
	return e.chunks, it.Err()
}

func warningTexts(warnings annotations.Annotations) []string {
	texts, _ := warnings.AsStrings("", maxWarnings, 0)
	return texts
}

// sender packs series into messages of about messageBytes.
type sender struct {
	stream   seriesv1.SeriesService_SelectServer
	response *seriesv1.SelectResponse
	bytes    int
}

func (s *sender) add(l labels.Labels, chunks []chunk) error {
	part := &seriesv1.Series{}
	l.Range(func(l labels.Label) { part.Labels = append(part.Labels, l.Name, l.Value) })
	s.bytes += seriesOverhead + int(l.ByteSize())
	for {
		for ; len(chunks) > 0 && s.bytes < messageBytes; chunks = chunks[1:] {
			c := chunks[0]
			part.Chunks = append(part.Chunks, &seriesv1.Chunk{MinTime: c.mint, MaxTime: c.maxt, Xor: c.data, Downsampled: c.downsampled})
			s.bytes += chunkOverhead + len(c.data)
		}
		s.response.Series = append(s.response.Series, part)
		if s.bytes < messageBytes {
			return nil
		}
		err := s.stream.Send(s.response)
		s.response, s.bytes = &seriesv1.SelectResponse{}, 0
		if err != nil || len(chunks) == 0 {
			return err
		}
		part = &seriesv1.Series{Continued: true}
	}
}
