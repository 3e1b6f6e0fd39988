package horizontalpodautoscaler

import (
	"maps"
	"slices"
	"time"
)

// maxWindow is the longest window or period that validation allows.
const maxWindow = time.Hour

// History holds an autoscaler's recent recommendations and scale events, which the API does not store. A new
// leader starts from the current scale, and so does not scale down at first.
type History struct {
	Recommendations []Recommendation
	Changes         []Change
	// held are results of metrics, by their index.
	held map[int]held
	// scaledToZero mirrors the condition, in case the cached autoscaler does not have it yet.
	scaledToZero bool
}

// Recommendation is a replica count computed from the metrics.
type Recommendation struct {
	Replicas int32
	At       time.Time
}

// Change is a scale event.
type Change struct {
	By int32
	At time.Time
}

// after returns a copy without expired entries.
func (m History) after(now time.Time) History {
	since := now.Add(-maxWindow)
	out := m.clone()
	out.Recommendations = slices.DeleteFunc(out.Recommendations, func(r Recommendation) bool { return r.At.Before(since) })
	out.Changes = slices.DeleteFunc(out.Changes, func(c Change) bool { return c.At.Before(since) })
	return out
}

func (m History) clone() History {
	return History{slices.Clone(m.Recommendations), slices.Clone(m.Changes), maps.Clone(m.held), m.scaledToZero}
}

// recommend records a recommendation. A repeated value only updates the timestamp.
func (m *History) recommend(replicas int32, at time.Time) {
	if n := len(m.Recommendations); n > 0 && m.Recommendations[n-1].Replicas == replicas {
		m.Recommendations[n-1].At = at
		return
	}
	m.Recommendations = append(m.Recommendations, Recommendation{replicas, at})
}

// between returns the minimum and maximum of replicas and the recommendations since a time.
func (m *History) between(replicas int32, since time.Time) (least, most int32) {
	least, most = replicas, replicas
	for _, r := range m.Recommendations {
		if r.At.After(since) {
			least, most = min(least, r.Replicas), max(most, r.Replicas)
		}
	}
	return least, most
}

// changed sums up by how much the target grew, or shrank, since a time.
func (m *History) changed(since time.Time) (by int32) {
	for _, c := range m.Changes {
		if c.At.After(since) {
			by += c.By
		}
	}
	return by
}
