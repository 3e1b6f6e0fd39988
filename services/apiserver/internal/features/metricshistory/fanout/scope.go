package fanout

import (
	"context"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"
	"k8s.io/utils/ptr"
)

// settleTime is how long after a namespace's creation its series are listed only if their samples prove that
// they belong to it. Without samples, a store can tell only which chunks overlap a range.
const settleTime = time.Hour

// Scope maps each visible namespace to the first visible timestamp, in milliseconds. Earlier samples belong
// to a deleted namespace with the same name. The namespace "" stands for series without a namespace.
type Scope map[string]int64

// Restrict returns the part of all that is within the scope.
func (s Scope) Restrict(all storage.Queryable) storage.Queryable {
	return storage.QueryableFunc(func(mint, maxt int64) (storage.Querier, error) {
		if len(s) == 0 {
			return storage.NoopQuerier(), nil
		}
		names := slices.Sorted(maps.Keys(s))
		within := labels.MustNewMatcher(labels.MatchEqual, "namespace", names[0])
		if len(names) > 1 {
			for i, name := range names {
				names[i] = regexp.QuoteMeta(name)
			}
			within = labels.MustNewMatcher(labels.MatchRegexp, "namespace", strings.Join(names, "|"))
		}
		return s.Filter(all, within).Querier(mint, maxt)
	})
}

// Filter is like Restrict, but passes only the given matchers to all. It is cheaper if nearly everything is visible.
func (s Scope) Filter(all storage.Queryable, within ...*labels.Matcher) storage.Queryable {
	return storage.QueryableFunc(func(mint, maxt int64) (storage.Querier, error) {
		q, err := all.Querier(mint, maxt)
		if err != nil {
			return nil, err
		}
		return &scoped{all: q, scope: s, within: within, mint: mint, maxt: maxt}, nil
	})
}

// cut returns a series without its invisible samples, or false if nothing of it is visible.
func (s Scope) cut(series storage.Series) (storage.Series, bool) {
	since, ok := s[series.Labels().Get("namespace")]
	if !ok {
		return nil, false
	}
	cut := &storage.SeriesEntry{Lset: series.Labels(), SampleIteratorFn: func(reuse chunkenc.Iterator) chunkenc.Iterator {
		if old, ok := reuse.(*sinceIterator); ok {
			reuse = old.Iterator
		}
		return &sinceIterator{Iterator: series.Iterator(reuse), since: since}
	}}
	// The staleness marker of a deleted namespace's series can follow the creation of the new namespace.
	for it := cut.Iterator(nil); it.Next() == chunkenc.ValFloat; {
		if _, v := it.At(); !value.IsStaleNaN(v) {
			return cut, true
		}
	}
	return nil, false
}

// sinceIterator skips the samples before a timestamp.
type sinceIterator struct {
	chunkenc.Iterator
	since   int64
	started bool
}

// Next implements chunkenc.Iterator.
func (it *sinceIterator) Next() chunkenc.ValueType {
	if !it.started {
		return it.Seek(it.since)
	}
	return it.Iterator.Next()
}

// Seek implements chunkenc.Iterator.
func (it *sinceIterator) Seek(t int64) chunkenc.ValueType { //nolint:govet // The signature is Prometheus', not io.Seeker's.
	it.started = true
	return it.Iterator.Seek(max(t, it.since))
}

type scoped struct {
	all        storage.Querier
	scope      Scope
	within     []*labels.Matcher
	mint, maxt int64
}

// Close implements storage.Querier.
func (q *scoped) Close() error { return q.all.Close() }

// Select implements storage.Querier.
func (q *scoped) Select(ctx context.Context, _ bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	asked := ptr.Deref(hints, storage.SelectHints{Start: q.mint, End: q.maxt})
	oldest, youngest := int64(math.MaxInt64), int64(math.MinInt64)
	for namespace, since := range q.scope {
		if selector(matchers).accepts("namespace", namespace) {
			oldest, youngest = min(oldest, since), max(youngest, since)
		}
	}
	asked.Start, asked.Limit = max(asked.Start, oldest), 0
	early, late := asked, storage.SelectHints{Start: 1}
	if asked.Func == LabelsOnly {
		settled := youngest + settleTime.Milliseconds()
		early.End, early.Func = min(asked.End, settled), ""
		late = storage.SelectHints{Start: max(asked.Start, settled), End: asked.End, Func: LabelsOnly}
	}
	var parts []*List
	for _, hints := range []storage.SelectHints{early, late} {
		if hints.Start > hints.End {
			continue
		}
		part, err := q.read(ctx, hints, matchers)
		if err != nil {
			return storage.ErrSeriesSet(err)
		}
		parts = append(parts, part)
	}
	return merge(parts, nil)
}

func (q *scoped) read(ctx context.Context, hints storage.SelectHints, matchers []*labels.Matcher) (*List, error) {
	set, out := q.all.Select(ctx, true, &hints, slices.Concat(matchers, q.within)...), &List{}
	for set.Next() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		series := set.At()
		since, visible := q.scope[series.Labels().Get("namespace")]
		if hints.Func != LabelsOnly && hints.Start < since+settleTime.Milliseconds() {
			series, visible = q.scope.cut(series)
		}
		if visible {
			out.Series = append(out.Series, series)
		}
	}
	out.Notes = set.Warnings()
	return out, set.Err()
}

// LabelNames implements storage.Querier.
func (q *scoped) LabelNames(ctx context.Context, _ *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	return q.collect(ctx, matchers, func(l labels.Label) string { return l.Name })
}

// LabelValues implements storage.Querier.
func (q *scoped) LabelValues(ctx context.Context, name string, _ *storage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	matchers = append(slices.Clip(matchers), labels.MustNewMatcher(labels.MatchNotEqual, name, ""))
	return q.collect(ctx, matchers, func(l labels.Label) string {
		if l.Name != name {
			return ""
		}
		return l.Value
	})
}

// collect derives label listings from Select, so that one place enforces the scope.
func (q *scoped) collect(ctx context.Context, matchers []*labels.Matcher, pick func(labels.Label) string) ([]string, annotations.Annotations, error) {
	found := map[string]bool{}
	set := q.Select(ctx, true, &storage.SelectHints{Start: q.mint, End: q.maxt, Func: LabelsOnly}, matchers...)
	for set.Next() {
		set.At().Labels().Range(func(l labels.Label) { found[pick(l)] = true })
	}
	delete(found, "")
	return slices.Sorted(maps.Keys(found)), set.Warnings(), set.Err()
}
