package podscrape

import (
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	podscrapev1 "github.com/musterhq/muster/proto/muster/podscrape/v1"
)

const (
	// window is the period over which a counter's rate is measured, once enough samples exist.
	window = 10 * time.Second
	// maxAge is how long a sample counts as current.
	maxAge = 20 * time.Second
)

// errPending means that another scrape is needed.
var errPending = errors.New("the metric has not been measured yet")

// metric holds the recent samples of one of a pod's metrics.
type metric struct {
	requested time.Time
	counter   bool
	err       error
	// times are those of the scrapes, oldest first.
	times  []time.Time
	series map[string]*series
}

// series has a value for each of the last len(values) scrapes.
type series struct {
	labels labels.Labels
	values []float64
}

// add appends a scrape, and drops the samples that are no longer needed.
func (m *metric) add(at time.Time, s *scraped) {
	m.counter, m.err, m.times = s.counter, s.err, append(m.times, at)
	for len(m.times) > 1 && (at.Sub(m.times[1]) >= window || at.Sub(m.times[0]) > 2*maxAge) {
		m.times = m.times[1:]
	}
	next := make(map[string]*series, len(s.samples))
	for _, sample := range s.samples {
		key := sample.labels.String()
		if next[key] != nil {
			continue // Prometheus also ignores a duplicate.
		}
		var values []float64
		if old := m.series[key]; old != nil {
			values = old.values[max(len(old.values)-len(m.times)+1, 0):]
		}
		next[key] = &series{sample.labels, append(values, sample.value)}
	}
	m.series = next
}

// read sums the selected series. A counter's series contribute their increase per second.
func (m *metric) read(selects func(labels.Labels) bool) (*podscrapev1.Reading, error) {
	var sum float64
	var samples int // of the oldest selected series
	for _, s := range m.series {
		if !selects(s.labels) {
			continue
		}
		samples = max(samples, len(s.values))
		if m.counter {
			sum += increase(s.values)
		} else {
			sum += s.values[len(s.values)-1]
		}
	}
	out := &podscrapev1.Reading{Exposed: true}
	switch {
	case samples == 0:
		return out, nil
	case math.IsNaN(sum) || math.IsInf(sum, 0):
		return nil, errors.New("the value is not a finite number")
	case m.counter && samples == 1:
		return nil, errPending
	case m.counter:
		out.WindowSeconds = m.times[len(m.times)-1].Sub(m.times[len(m.times)-samples]).Seconds()
		sum /= out.WindowSeconds
	}
	out.Value = &sum
	return out, nil
}

// increase returns by how much a counter grew. A decrease means that it restarted from zero.
func increase(values []float64) (sum float64) {
	for i, v := range values[1:] {
		if v < values[i] {
			sum += v
		} else {
			sum += v - values[i]
		}
	}
	return sum
}

// sources returns the names that a pod may expose for a requested metric, in order of preference. All but the
// first must be counters. The conventions are prometheus-adapter's.
func sources(name string) []string {
	base := strings.TrimSuffix(name, "_per_second")
	if strings.HasSuffix(base, "_total") {
		return slices.Compact([]string{name, base})
	}
	if base == name {
		return []string{name, name + "_total", name + "_seconds_total"}
	}
	return []string{name, base + "_total", base}
}
