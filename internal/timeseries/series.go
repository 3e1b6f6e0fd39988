package timeseries

import (
	"slices"
	"sort"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"
)

// series implements storage.Series. It stays compressed until the query engine iterates over it.
type series struct {
	labels   labels.Labels
	chunks   []chunk
	selector *selector // nil outside queries
}

func sortSeries(list []*series) {
	slices.SortFunc(list, func(a, b *series) int { return labels.Compare(a.labels, b.labels) })
}

func (s *series) Labels() labels.Labels { return s.labels }

func (s *series) Iterator(reuse chunkenc.Iterator) chunkenc.Iterator {
	it, ok := reuse.(*iterator)
	if !ok {
		it = &iterator{}
	}
	it.i = -1
	it.samples, it.err = s.decode(it.samples[:0])
	return it
}

// decode returns the samples in the selected range, with the gaps of downsampled chunks filled.
func (s *series) decode(samples []sample) ([]sample, error) {
	sel, counter := s.selector, isCounter(s.labels)
	var sparse []sample
	var err error
	for _, c := range s.chunks {
		if !c.downsampled {
			if samples, err = c.decode(samples); err != nil {
				return nil, err
			}
			continue
		}
		if sparse, err = c.decode(sparse[:0]); err != nil {
			return nil, err
		}
		for _, next := range sparse {
			if n := len(samples); n > maxSeriesSamples {
				return nil, errTooManySamples()
			} else if n > 0 {
				if next.t <= samples[n-1].t {
					continue
				}
				samples = fill(samples, samples[n-1], next, sel.fillStep, counter)
			}
			samples = append(samples, next)
		}
	}
	samples = samples[:search(samples, sel.maxt+1)]
	return slices.Delete(samples, 0, search(samples, sel.mint)), nil
}

// search returns the index of the first sample at or after t.
func search(samples []sample, t int64) int {
	return sort.Search(len(samples), func(i int) bool { return samples[i].t >= t })
}

// iterator implements chunkenc.Iterator for decoded samples.
type iterator struct {
	samples []sample
	i       int
	err     error
}

func (it *iterator) Next() chunkenc.ValueType {
	it.i = min(it.i+1, len(it.samples))
	return it.valueType()
}

func (it *iterator) Seek(t int64) chunkenc.ValueType { //nolint:govet // chunkenc.Iterator requires this signature.
	it.i = max(it.i, 0)
	if it.i < len(it.samples) && it.samples[it.i].t < t {
		it.i += search(it.samples[it.i:], t)
	}
	return it.valueType()
}

func (it *iterator) valueType() chunkenc.ValueType {
	if it.i < len(it.samples) {
		return chunkenc.ValFloat
	}
	return chunkenc.ValNone
}

func (it *iterator) At() (int64, float64) { return it.samples[it.i].t, it.samples[it.i].v }
func (it *iterator) AtT() int64           { return it.samples[it.i].t }
func (it *iterator) AtST() int64          { return 0 }
func (it *iterator) Err() error           { return it.err }

func (it *iterator) AtHistogram(*histogram.Histogram) (int64, *histogram.Histogram) {
	return it.AtT(), nil
}

func (it *iterator) AtFloatHistogram(*histogram.FloatHistogram) (int64, *histogram.FloatHistogram) {
	return it.AtT(), nil
}

// seriesSet implements storage.SeriesSet for a complete result.
type seriesSet struct {
	list     []*series
	next     int
	warnings annotations.Annotations
}

func (s *seriesSet) Next() bool                        { s.next++; return s.next <= len(s.list) }
func (s *seriesSet) At() storage.Series                { return s.list[s.next-1] }
func (s *seriesSet) Err() error                        { return nil }
func (s *seriesSet) Warnings() annotations.Annotations { return s.warnings }
