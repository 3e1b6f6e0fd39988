package alert

import (
	"maps"
	"slices"
	"time"
)

// lastPass is how long ago a victim that a search no longer finds was last seen.
const lastPass = 15 * time.Second

// withoutAftermath returns a result without the findings that only follow from what an incident has announced. They merely
// keep their victims from recovering. Otherwise each victim of a shared cause would get another alert after the repair.
func (s Set) withoutAftermath(r Result) Result {
	if len(r.Found) == 0 {
		return r
	}
	announced := map[Workload][]Alert{}
	for _, a := range s {
		for _, v := range a.Incident.Victims {
			if a.hasAnnounced(v, r) {
				announced[v.Workload] = append(announced[v.Workload], a)
			}
		}
	}
	unrecovered := map[Workload]Impairment{}
	maps.Copy(unrecovered, r.Unrecovered)
	var found []Finding
	for _, f := range r.Found {
		if len(f.Victims) == 1 && isCovered(f, announced[f.Victims[0]], r.At) {
			unrecovered[f.Victims[0]] = Impairment{Down: true}
		} else {
			found = append(found, f)
		}
	}
	r.Found = found
	r.Unrecovered = unrecovered
	return r
}

// hasAnnounced reports whether a victim was affected for long enough to be in a message, and still belongs to the incident.
func (a Alert) hasAnnounced(v Victim, r Result) bool {
	wasSent := len(a.Notices) > 0 || r.Unheard
	if !a.Firing() || a.aboutNode() || a.Merged() || !wasSent || v.Released {
		return false
	}
	left := v.Left
	if v.affected() {
		left = r.At
	}
	return v.Since.Equal(a.Since) || Passed(v.Since, victimWait+lastPass, left)
}

// isCovered reports whether a finding adds nothing to some incidents. It continues to describe an incident that is its own.
func isCovered(f Finding, incidents []Alert, now time.Time) bool {
	isOwn := func(a Alert) bool { return slices.Contains(a.ProblemIDs(), f.ID) }
	covers := func(a Alert) bool {
		return rank(a.Severity) >= rank(f.Severity) && (f.Symptom || a.awaitsEffect(f, now))
	}
	return !slices.ContainsFunc(incidents, isOwn) && slices.ContainsFunc(incidents, covers)
}

// awaitsEffect reports whether a finding is an effect that may still end, as a dependent's crash loop does after its backoff.
func (a Alert) awaitsEffect(f Finding, now time.Time) bool {
	if !slices.Contains(a.Incident.Effects, f.ID) {
		return false
	}
	v, _ := a.Incident.victim(f.Victims[0])
	return v.affected() || !Passed(v.Left, maxPendingHold, now)
}
