package timeseries

import (
	"math"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
)

const (
	// resolution is the length of the intervals that downsampling summarizes.
	resolution = 5 * minute
	// interruption is the distance between two samples beyond which downsampling keeps both.
	interruption = 90 * second
)

// isCounter recognizes counters by Prometheus' naming conventions.
func isCounter(l labels.Labels) bool {
	name := l.Get(model.MetricNameLabel)
	switch name[max(0, strings.LastIndexByte(name, '_')):] {
	case "_total", "_count", "_sum", "_bucket":
		return true
	}
	return false
}

// downsample returns a subset of the samples. Of each interval, it keeps a counter's first sample, or a gauge's
// minimum and maximum. It also keeps both sides of every counter reset, staleness marker and interruption.
func downsample(samples []sample, counter bool) []sample {
	breaksBefore := func(i int) bool {
		if i == 0 || i == len(samples) {
			return true
		}
		a, b := samples[i-1], samples[i]
		return b.t-a.t > interruption || (counter && b.v < a.v) ||
			math.IsNaN(a.v) != math.IsNaN(b.v) || value.IsStaleNaN(a.v) || value.IsStaleNaN(b.v)
	}
	var kept []sample
	for start, end := 0, 0; start < len(samples); start = end {
		low, high := start, start
		for end = start; end < len(samples) && samples[end].t/resolution == samples[start].t/resolution; end++ {
			v := samples[end].v
			if !counter && (v < samples[low].v || (math.IsNaN(samples[low].v) && !math.IsNaN(v))) {
				low = end
			}
			if !counter && (v > samples[high].v || (math.IsNaN(samples[high].v) && !math.IsNaN(v))) {
				high = end
			}
		}
		for i := start; i < end; i++ {
			if i == low || i == high || breaksBefore(i) || breaksBefore(i+1) {
				kept = append(kept, samples[i])
			}
		}
	}
	return kept
}

// fillStep returns the greatest distance of filled samples for a range selector, or for an instant selector if the
// range is 0. rate extrapolates wrongly from a few samples at uneven distances, so a range gets twenty.
func fillStep(selectorRange int64) int64 {
	if selectorRange == 0 {
		return minute
	}
	return min(max(selectorRange/20, 15*second), resolution)
}

// fill appends samples between two downsampled samples. It interpolates a counter, and repeats a gauge.
func fill(samples []sample, from, to sample, step int64, counter bool) []sample {
	if to.t-from.t > maxGap || value.IsStaleNaN(from.v) {
		return samples
	}
	slope := (to.v - from.v) / float64(to.t-from.t)
	parts := (to.t - from.t + step - 1) / step
	for i := int64(1); i < parts; i++ {
		t, v := from.t+(to.t-from.t)*i/parts, from.v
		if counter && slope > 0 && !math.IsInf(slope, 0) {
			v = min(v+slope*float64(t-from.t), to.v)
		}
		samples = append(samples, sample{t, v})
	}
	return samples
}
