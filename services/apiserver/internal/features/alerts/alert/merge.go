package alert

import (
	"slices"
	"time"
)

// Merged reports whether another incident continues this incident. The alert then causes no message but its resolution,
// which a receiver that has the alert open still needs.
func (a Alert) Merged() bool { return a.Incident.Into != "" }

// explains reports whether a finding is the cause of an incident that has lost its problems. Either the diagnosis says so, or
// the finding affects all of the incident's victims, and those are still down. A node's incident never merges.
func explains(f Finding, effect Alert, r Result) bool {
	if f.aboutNode() || effect.aboutNode() || rank(f.Severity) < rank(effect.Severity) {
		return false
	}
	if slices.ContainsFunc(effect.ProblemIDs(), func(id string) bool { return slices.Contains(f.Effects, id) }) {
		return true
	}
	explained := false
	for _, v := range effect.Incident.Victims {
		if v.Name == "" || v.Released {
			continue
		}
		if !r.Unrecovered[v.Workload].Down || !slices.Contains(f.Victims, v.Workload) {
			return false
		}
		explained = true
	}
	return explained
}

// merge lets an incident without a problem join the incident of its cause, if this search has found one. It returns false if
// the incident was pending, and is gone.
func (x *assignment) merge(effect *Alert, r Result) (remains bool) {
	for _, id := range x.order {
		cause, exists := x.set[id]
		if !exists || !slices.ContainsFunc(x.findings[id], func(f Finding) bool { return explains(f, *effect, r) }) {
			continue
		}
		if !effect.Firing() {
			delete(x.set, effect.ID)
			return false
		}
		if cause.Firing() {
			effect.Incident.Into = id
			cause.Incident.addEffects(effect.ProblemIDs())
			x.set[id] = cause
		}
		break
	}
	return true
}

func (i *Incident) addEffects(ids []string) {
	for _, id := range ids {
		if len(i.Effects) < maxEffects && !slices.Contains(i.Effects, id) {
			i.Effects = append(slices.Clone(i.Effects), id)
		}
	}
}

// endMerged resolves the merged incidents whose victims have recovered, together with the incident that continues them.
// They do not wait for an incident that still has a problem, which then concerns only other workloads.
func (s Set) endMerged(now time.Time) {
	for _, a := range s {
		if !a.Firing() || !a.Merged() {
			continue
		}
		cause := s[a.Incident.Into]
		switch {
		case cause.Firing() && (!cause.HasProblem() || cause.holdsAny(a.Incident.Victims)):
		case a.Cleared.IsZero(): // The cause has not explained everything.
			a.Incident.Into = ""
			s[a.ID] = a
		default:
			s.end(a, now)
		}
	}
}

// HasProblem reports whether the last search has found a problem for a firing incident, or may have missed it.
func (a Alert) HasProblem() bool { return a.Cleared.IsZero() && a.Incident.Waiting == "" }

// holdsAny reports whether an incident still waits for one of some workloads.
func (a Alert) holdsAny(victims []Victim) bool {
	return slices.ContainsFunc(victims, func(v Victim) bool {
		own, found := a.Incident.victim(v.Workload)
		return found && v.Name != "" && !own.Released
	})
}
