package alert

import (
	"slices"
	"time"

	"github.com/musterhq/muster/internal/process/instant"
)

// start returns the start of an incident after a finding with an onset. The start is fixed once the alert has fired.
func (a Alert) start(onset time.Time) time.Time {
	if a.Firing() && !a.Onset.IsZero() {
		return a.Onset
	}
	return earliest(a.Began(), onset).Truncate(time.Second)
}

// StartOf returns since when a victim has been affected.
func (a Alert) StartOf(v Victim) time.Time {
	if v.Since.Equal(a.Since) {
		return a.Began()
	}
	return v.Since
}

// inherit dates a pending incident from the incidents whose victims it takes over before they have recovered. If it replaces
// such an incident, as a cause replaces its effects, the time for which that incident has waited counts too.
func (x *assignment) inherit(a Alert, r Result) Alert {
	if a.Firing() {
		return a
	}
	for _, f := range x.findings[a.ID] {
		for _, w := range f.Victims {
			for _, id := range x.byVictim[w] {
				former := x.set[id]
				v, known := former.Incident.victim(w)
				if !known || id == a.ID || f.aboutNode() || former.aboutNode() || !v.Recovered.IsZero() || x.affects(id, w) {
					continue
				}
				a.Onset = earliest(a.Began(), former.StartOf(v))
				if explains(f, former, r) && len(x.findings[id]) == 0 {
					a.Since = earliest(a.Since, instant.Latest(former.Since, r.At.Add(-r.For)))
				}
			}
		}
	}
	return a
}

// affects reports whether a workload is a victim of an incident's problems in this search.
func (x *assignment) affects(id string, w Workload) bool {
	return slices.ContainsFunc(x.findings[id], func(f Finding) bool { return slices.Contains(f.Victims, w) })
}

// earliest ignores a second time that is zero.
func earliest(a, b time.Time) time.Time {
	if !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
