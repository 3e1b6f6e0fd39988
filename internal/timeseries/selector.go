package timeseries

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
)

const (
	// maxSelectBytes limits the memory of one Select.
	maxSelectBytes = 64 << 20
	// seriesOverhead and chunkOverhead estimate the memory beyond labels and compressed samples.
	seriesOverhead, chunkOverhead = 200, 64
	// maxTime keeps arithmetic on times from overflowing.
	maxTime = 1 << 61
	// labelsOnlyFunc is the hint with which Prometheus' series API requests no samples.
	labelsOnlyFunc = "series"
)

// selector is the request of a query.
type selector struct {
	mint, maxt int64
	matchers   []*labels.Matcher
	indexed    []*labels.Matcher // the matchers that have exactValues
	limit      int
	labelsOnly bool
	fillStep   int64
}

// visitor receives a series' chunks from one source, in the order of writing.
type visitor func(labels.Labels, []chunk) error

func newSelector(mint, maxt int64, hints *storage.SelectHints, matchers []*labels.Matcher) *selector {
	if hints == nil {
		hints = &storage.SelectHints{}
	}
	if hints.Start != 0 || hints.End != 0 {
		mint, maxt = max(mint, hints.Start), min(maxt, hints.End)
	}
	return &selector{
		mint: clampTime(mint), maxt: clampTime(maxt), matchers: matchers,
		indexed: slices.DeleteFunc(slices.Clone(matchers), func(m *labels.Matcher) bool { return exactValues(m) == nil }),
		limit:   max(0, hints.Limit), labelsOnly: hints.Func == labelsOnlyFunc, fillStep: fillStep(hints.Range),
	}
}

func newLabelSelector(mint, maxt int64, hints *storage.LabelHints, matchers []*labels.Matcher) *selector {
	selectHints := &storage.SelectHints{Func: labelsOnlyFunc}
	if hints != nil {
		selectHints.Limit = hints.Limit
	}
	return newSelector(mint, maxt, selectHints, matchers)
}

func clampTime(t int64) int64 { return min(max(t, -maxTime), maxTime) }

// exactValues returns the values that a matcher accepts, or nil if they are unknown or the label may be absent.
func exactValues(m *labels.Matcher) []string {
	var values []string
	switch m.Type {
	case labels.MatchEqual:
		values = []string{m.Value}
	case labels.MatchRegexp:
		values = m.SetMatches()
	}
	if len(values) == 0 || slices.Contains(values, "") {
		return nil
	}
	return values
}

// values returns the values to which the selector restricts a label, or nil.
func (sel *selector) values(name string) []string {
	for _, m := range sel.indexed {
		if m.Name == name {
			return exactValues(m)
		}
	}
	return nil
}

func (sel *selector) matches(l labels.Labels) bool {
	for _, m := range sel.matchers {
		if !m.Matches(l.Get(m.Name)) {
			return false
		}
	}
	return true
}

// readRange includes the neighboring samples that fill and overlay need.
func (sel *selector) readRange() (mint, maxt int64) {
	if sel.labelsOnly {
		return sel.mint, sel.maxt
	}
	return sel.mint - maxGap, sel.maxt + maxGap
}

func limited[T any](list []T, limit int) []T {
	if limit > 0 && len(list) > limit {
		return list[:limit]
	}
	return list
}

// budget counts the bytes that queries hold.
type budget struct {
	limit  int64
	used   atomic.Int64
	parent *budget
}

type budgetKey struct{}

// WithBudget returns a context under which all calls of Select, local and remote, may together read the given
// bytes of labels and compressed samples. Beyond that, they fail with ErrLimit.
func WithBudget(ctx context.Context, bytes int64) context.Context {
	return context.WithValue(ctx, budgetKey{}, newBudget(ctx, bytes))
}

func newBudget(ctx context.Context, bytes int64) *budget {
	parent, _ := ctx.Value(budgetKey{}).(*budget)
	return &budget{limit: bytes, parent: parent}
}

func (b *budget) spend(bytes int) error {
	for ; b != nil; b = b.parent {
		if b.used.Add(int64(bytes)) > b.limit {
			return fmt.Errorf("%w: a query may read %.4g MiB; select fewer series or a shorter time range", ErrLimit, float64(b.limit)/(1<<20))
		}
	}
	return nil
}
