package timeseries

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
)

// maxLabelsBytes limits a list of label names or values, so that it fits in one gRPC message.
const maxLabelsBytes = 3 << 20

var errIncomplete = errors.New("a metrics history file cannot be read; the result may be incomplete")

// source is a local or remote store.
type source interface {
	selectSeries(context.Context, *selector) (*seriesSet, error)
	// selectLabels returns the values of a label, or the label names if name is empty.
	selectLabels(ctx context.Context, sel *selector, name string) ([]string, annotations.Annotations, error)
}

// querier implements storage.Querier. Select reads its whole result before it returns, and always sorts.
type querier struct {
	source     source
	mint, maxt int64
}

// Querier returns a querier for a range of milliseconds, including both ends. It holds no resources.
func (s *Store) Querier(mint, maxt int64) (storage.Querier, error) {
	return querier{s, mint, maxt}, nil
}

func (q querier) Select(ctx context.Context, _ bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	sel := newSelector(q.mint, q.maxt, hints, matchers)
	if sel.mint > sel.maxt {
		return storage.EmptySeriesSet()
	}
	set, err := q.source.selectSeries(ctx, sel)
	if err != nil {
		return storage.ErrSeriesSet(err)
	}
	return set
}

func (q querier) LabelNames(ctx context.Context, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	return q.source.selectLabels(ctx, newLabelSelector(q.mint, q.maxt, hints, matchers), "")
}

func (q querier) LabelValues(ctx context.Context, name string, hints *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	if name == "" {
		return nil, nil, nil
	}
	return q.source.selectLabels(ctx, newLabelSelector(q.mint, q.maxt, hints, matchers), name)
}

func (querier) Close() error { return nil }

// scan visits the matching series of each segment and then of the head. A file that cannot be read gives a warning.
func (s *Store) scan(ctx context.Context, sel *selector, visit visitor) (warnings annotations.Annotations, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	mint, maxt := sel.readRange()
	for _, g := range s.segments {
		if g.unreadable || g.maxt < mint || g.mint > maxt || ctx.Err() != nil {
			continue
		}
		if err := g.scan(ctx, sel, visit); errors.Is(err, ErrLimit) {
			return nil, err
		} else if err != nil {
			warnings.Add(errIncomplete)
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return warnings, s.head.scan(ctx, sel, func(l labels.Labels, chunks []chunk) error {
		return visit(l, slices.DeleteFunc(chunks, func(c chunk) bool { return c.maxt < mint || c.mint > maxt }))
	})
}

func (s *Store) selectSeries(ctx context.Context, sel *selector) (*seriesSet, error) {
	found := map[labels.Labels]*series{}
	budget := newBudget(ctx, maxSelectBytes)
	warnings, err := s.scan(ctx, sel, func(l labels.Labels, chunks []chunk) error {
		one, bytes := found[l], 0
		if one == nil && len(chunks) > 0 {
			one, bytes = &series{labels: l, selector: sel}, seriesOverhead+int(l.ByteSize())
			found[l] = one
		}
		if !sel.labelsOnly {
			for _, c := range chunks {
				one.chunks, bytes = overlay(one.chunks, c), bytes+chunkOverhead+len(c.data)
			}
		}
		return budget.spend(bytes)
	})
	if err != nil {
		return nil, err
	}
	list := slices.DeleteFunc(slices.Collect(maps.Values(found)), func(one *series) bool {
		return !sel.labelsOnly && (one.chunks[0].mint > sel.maxt || one.chunks[len(one.chunks)-1].maxt < sel.mint)
	})
	sortSeries(list)
	return &seriesSet{list: limited(list, sel.limit), warnings: warnings}, nil
}

func (s *Store) selectLabels(ctx context.Context, sel *selector, name string) ([]string, annotations.Annotations, error) {
	found := map[string]bool{}
	budget := &budget{limit: maxLabelsBytes}
	warnings, err := s.scan(ctx, sel, func(l labels.Labels, chunks []chunk) error {
		if len(chunks) == 0 {
			return nil
		}
		bytes := 0
		add := func(text string) {
			if text != "" && !found[text] {
				found[strings.Clone(text)] = true
				bytes += len(text) + 4
			}
		}
		if name == "" {
			l.Range(func(l labels.Label) { add(l.Name) })
		} else {
			add(l.Get(name))
		}
		return budget.spend(bytes)
	})
	if err != nil {
		return nil, nil, err
	}
	return limited(slices.Sorted(maps.Keys(found)), sel.limit), warnings, nil
}
