package fanout

import (
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
)

// List is a storage.SeriesSet in memory.
type List struct {
	Series []storage.Series
	Notes  annotations.Annotations

	visited int
}

// Next implements storage.SeriesSet.
func (l *List) Next() bool {
	l.visited++
	return l.visited <= len(l.Series)
}

// At implements storage.SeriesSet.
func (l *List) At() storage.Series { return l.Series[l.visited-1] }

// Err implements storage.SeriesSet.
func (*List) Err() error { return nil }

// Warnings implements storage.SeriesSet.
func (l *List) Warnings() annotations.Annotations { return l.Notes }

// merge combines sorted lists, which may be nil. Samples with the same labels and timestamp count once.
func merge(parts []*List, warnings annotations.Annotations) *List {
	var sets []storage.SeriesSet
	for _, part := range parts {
		if part != nil {
			sets = append(sets, part)
			warnings.Merge(part.Notes)
		}
	}
	out := &List{Notes: warnings}
	for set := storage.NewMergeSeriesSet(sets, 0, chain); set.Next(); {
		out.Series = append(out.Series, set.At())
	}
	return out
}

// chain copies its argument, because a merged set reuses it for the next series.
func chain(copies ...storage.Series) storage.Series {
	return storage.ChainedSeriesMerge(append([]storage.Series(nil), copies...)...)
}
