package alert

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/process/instant"
)

const (
	// maxPendingHold is how long a pending incident without a problem waits for the next problem of its victims.
	maxPendingHold = 5 * time.Minute
	// flapWindow is the time after a resolution in which another incident is a recurrence.
	flapWindow = time.Hour
	// maxCauses and maxEffects limit what an incident remembers.
	maxCauses, maxEffects = 10, 100
)

// Incident is the part of a problem's alert that outlasts the problem. Its slices are replaced, never modified.
type Incident struct {
	// Problems has the IDs of the findings that last explained the incident.
	Problems []string `json:"problems,omitempty"`
	Victims  []Victim `json:"victims,omitempty"`
	// Causes are the causes since the alert fired. The last is the current cause.
	Causes []Cause `json:"causes,omitempty"`
	// Waiting says why an incident without a problem is still open.
	Waiting string `json:"waiting,omitempty"`
	// Revision rises with each new victim or cause.
	Revision int `json:"revision,omitempty"`
	// Recurrences counts the incidents before this one that each followed the last within flapWindow.
	Recurrences int `json:"recurrences,omitempty"`
	// Effects has the IDs of the findings that the incident's problems have explained. Into is the ID of the incident that
	// this incident has merged into.
	Effects []string `json:"effects,omitempty"`
	Into    string   `json:"into,omitempty"`
}

// Cause is a problem that has explained an incident.
type Cause struct {
	// Problem is the ID of the finding, and Name is its name.
	Problem string `json:"problem"`
	Name    string `json:"name"`
	// Since is when the cause last became the current cause. Revision is the incident's when it first did.
	Since    time.Time `json:"since"`
	Revision int       `json:"revision,omitempty"`
}

// CurrentCause returns the name of the last cause. The alert's Name is that of the first.
func (a Alert) CurrentCause() string {
	if len(a.Incident.Causes) == 0 {
		return a.Name
	}
	return a.Incident.Causes[len(a.Incident.Causes)-1].Name
}

// Explanation returns Cause, and why the incident is still open if that cause is gone.
func (a Alert) Explanation() string { return strings.TrimSpace(a.Cause + " " + a.Incident.Waiting) }

// ProblemIDs returns the IDs of the findings that last explained the alert.
func (a Alert) ProblemIDs() []string {
	if len(a.Incident.Problems) == 0 {
		return []string{a.ID}
	}
	return a.Incident.Problems
}

func (i Incident) equal(other Incident) bool {
	sameCause := func(a, b Cause) bool { return a.Problem == b.Problem && a.Name == b.Name }
	return i.Revision == other.Revision && i.Recurrences == other.Recurrences &&
		i.Into == other.Into && slices.Equal(i.Effects, other.Effects) && slices.Equal(i.Problems, other.Problems) &&
		slices.EqualFunc(i.Victims, other.Victims, Victim.equal) &&
		slices.EqualFunc(i.Causes, other.Causes, sameCause) && i.Waiting == other.Waiting
}

// aboutNode reports whether the subject is a node. Such an incident neither continues another nor is continued.
func (d Description) aboutNode() bool { return d.Labels["node"] != "" }

// holdAfter returns how long a recovery must last, which is longer after each recurrence.
func holdAfter(recurrences int, usual time.Duration) time.Duration {
	holds := []time.Duration{usual, 5 * time.Minute, 15 * time.Minute, time.Hour}
	return holds[min(recurrences, len(holds)-1)]
}

// assignment maps the problems of one search to incidents.
type assignment struct {
	set Set
	// open has the pending and firing incidents, firing first. byVictim has their IDs by victim.
	open     []Alert
	byVictim map[Workload][]string
	// findings has the problems by incident, and order has those incidents by importance.
	findings map[string][]Finding
	order    []string
}

// observeIncidents is Observe for problems.
func (s Set) observeIncidents(r Result) (dropped int) {
	r = s.withoutAftermath(r)
	x := s.assign(r.Found)
	others := map[Workload]Alert{}
	for _, id := range x.order {
		a, known := s[id]
		if !known && r.Room <= 0 {
			dropped++
			continue
		}
		if !known {
			r.Room--
			a = Alert{ID: id, Source: r.Source, Since: r.At}
		}
		a = s.continueIncident(x.inherit(a, r), x.findings[id], r)
		s[id] = a
		for _, v := range a.Incident.Victims {
			if a.Firing() && v.affected() {
				others[v.Workload] = a
			}
		}
	}
	for _, a := range x.open {
		if len(x.findings[a.ID]) == 0 && x.merge(&a, r) {
			s.awaitRecovery(a, others, r)
		}
	}
	s.endMerged(r.At)
	return dropped
}

func (s Set) assign(found []Finding) *assignment {
	x := &assignment{set: s, byVictim: map[Workload][]string{}, findings: map[string][]Finding{}}
	for _, a := range s {
		if a.Source == Problems && a.Ended.IsZero() {
			x.open = append(x.open, a)
		}
	}
	slices.SortFunc(x.open, Compare)
	byProblem := map[string]Alert{}
	for _, a := range x.open {
		for _, id := range a.ProblemIDs() {
			if byProblem[id].ID == "" {
				byProblem[id] = a
			}
		}
		for _, v := range a.Incident.Victims {
			x.byVictim[v.Workload] = append(x.byVictim[v.Workload], a.ID)
		}
	}
	// The known problems come first, because they decide which incidents have lost their cause.
	for _, f := range found {
		if byProblem[f.ID].Firing() {
			x.add(byProblem[f.ID].ID, f)
		}
	}
	for _, f := range found {
		known := byProblem[f.ID]
		if known.Firing() {
			continue
		}
		id := cmp.Or(x.continued(f, known.ID), known.ID)
		if id == "" {
			id = x.unusedID(f.ID)
		}
		x.add(id, f)
	}
	return x
}

func (x *assignment) add(id string, f Finding) {
	if len(x.findings[id]) == 0 {
		x.order = append(x.order, id)
	}
	x.findings[id] = append(x.findings[id], f)
}

// unusedID returns the problem's ID, unless an incident that has moved on to another problem still has that ID.
func (x *assignment) unusedID(problem string) string {
	id := problem
	for n := 1; x.set[id].ID != "" || len(x.findings[id]) > 0; n++ {
		id = ID(problem, strconv.Itoa(n))
	}
	return id
}

// continued returns the ID of the incident of which a problem is another cause, or "". pending is the ID of the
// problem's pending incident, if it has one.
func (x *assignment) continued(f Finding, pending string) string {
	if len(f.Victims) == 0 || f.Tentative || f.aboutNode() {
		return ""
	}
	for _, id := range x.byVictim[f.Victims[0]] {
		a := x.set[id]
		preferred := a.Firing() || pending == ""
		sameScope := a.Namespace == "" || a.Namespace == f.Namespace
		if !preferred || !sameScope || a.aboutNode() || a.Merged() || !a.Incident.hasVictims(f.Victims) {
			continue
		}
		// A second problem belongs to an incident only if the same workloads are down already.
		current := x.findings[id]
		if len(current) == 0 || (current[0].Severity == Critical && slices.Equal(current[0].Victims, f.Victims)) {
			return id
		}
	}
	return ""
}

// continueIncident applies the problems that explain an incident. The most important one describes it.
func (s Set) continueIncident(a Alert, findings []Finding, r Result) Alert {
	slices.SortStableFunc(findings, func(f, g Finding) int { return r.position(f) - r.position(g) })
	main := findings[0]
	if main.Labels["id"] != "" && main.Labels["id"] != a.ID {
		main.Labels = maps.Clone(main.Labels)
		main.Labels["id"] = a.ID
	}
	if slices.ContainsFunc(findings, func(f Finding) bool { return f.Namespace != main.Namespace }) {
		main.Namespace = "" // The incident has the victims of all findings.
	}
	// Receivers know all about an alert that was stored without its incident, and nothing yet about a pending alert.
	news := a.Firing() && len(a.Incident.Problems) > 0
	recurrences := a.Incident.Recurrences
	if !a.Firing() {
		var recovered time.Time
		recurrences, recovered = s.recurrences(a.ID, main.Victims, r.At)
		if main.Onset.Before(recovered) { // The problem's evidence includes the last incident.
			main.Onset = time.Time{}
		}
		a.Incident = Incident{}
	}
	a = s.confirm(a, main, r)
	if a.Firing() {
		a.Incident.Recurrences = recurrences
	}
	a.Incident.setProblems(findings)
	a.Incident.setCause(main, news, r.At)
	a.trackVictims(findings, news, nil, r)
	return a
}

// position orders the findings by importance, and the tentative findings last.
func (r Result) position(f Finding) int {
	position := slices.IndexFunc(r.Found, func(other Finding) bool { return other.ID == f.ID })
	if f.Tentative {
		return position + len(r.Found)
	}
	return position
}

// recurrences continues the count of the last incident that had the same ID, or the same victims. It also returns when that
// incident's victims recovered.
func (s Set) recurrences(id string, victims []Workload, now time.Time) (n int, recovered time.Time) {
	count := func(a Alert) {
		if !a.Ended.IsZero() && !Passed(a.Ended, flapWindow, now) {
			n = max(n, a.Incident.Recurrences+1)
			recovered = instant.Latest(recovered, a.Cleared)
		}
	}
	count(s[endedKey(id)])
	for _, a := range s {
		if len(victims) > 0 && !a.Ended.IsZero() && !a.aboutNode() && a.Incident.hasVictims(victims) {
			count(a)
		}
	}
	return n, recovered
}

func (i *Incident) setProblems(findings []Finding) {
	i.Problems = nil
	i.Waiting = ""
	i.Into = ""
	for _, f := range findings {
		i.Problems = append(i.Problems, f.ID)
		i.addEffects(f.Effects)
	}
	slices.Sort(i.Problems)
}

// setCause makes a finding the current cause. A cause that the incident had before is no news.
func (i *Incident) setCause(f Finding, news bool, now time.Time) {
	cause := Cause{Problem: f.ID, Name: f.Name, Since: now}
	known := slices.IndexFunc(i.Causes, func(c Cause) bool { return c.Problem == f.ID && c.Name == f.Name })
	causes := slices.Clone(i.Causes)
	switch {
	case known >= 0 && known == len(causes)-1:
		return
	case known >= 0:
		cause.Revision = causes[known].Revision
		causes = slices.Delete(causes, known, known+1)
	case news && !f.Symptom:
		i.Revision++
		cause.Revision = i.Revision
	}
	causes = append(causes, cause)
	i.Causes = causes[max(len(causes)-maxCauses, 0):]
}

// awaitRecovery keeps an incident without a problem open until its victims have recovered. others has the firing
// incidents by the workloads that they affect.
func (s Set) awaitRecovery(a Alert, others map[Workload]Alert, r Result) {
	if a.Firing() && !a.Merged() && r.Unsure != nil && r.Unsure(a) {
		return
	}
	a.LastLogLine = nil
	a.Output = ""
	a.Incident.Waiting = ""
	a.trackVictims(nil, false, others, r)
	waiting := slices.IndexFunc(a.Incident.Victims, func(v Victim) bool {
		if !v.Recovered.IsZero() {
			return false
		}
		awaitsProblem := r.Unrecovered[v.Workload].Down && others[v.Workload].ID == "" && !Passed(v.Left, maxPendingHold, r.At)
		return a.Firing() || awaitsProblem
	})
	if waiting < 0 {
		s.hold(a, r)
		return
	}
	victim := a.Incident.Victims[waiting].Workload
	a.Cleared = time.Time{}
	a.Tentative = a.Firing()
	a.Incident.Waiting = "This cause is gone, but " + victim.String() + " has not recovered."
	if other := others[victim]; other.ID != "" {
		// Only the name, because the other incident's texts may concern other namespaces.
		a.Incident.Waiting += " Its cause is now " + other.CurrentCause() + "."
	}
	s[a.ID] = a
}

// hold ends an incident whose victims work, once that has lasted. A merged incident is left to endMerged.
func (s Set) hold(a Alert, r Result) {
	if !a.Firing() {
		delete(s, a.ID)
		return
	}
	a.Cleared = cmp.Or(a.Cleared, r.At)
	s[a.ID] = a
	isStable := !slices.ContainsFunc(a.Incident.Victims, func(v Victim) bool { return !v.stable(r.At) })
	if isStable && !a.Merged() && Passed(a.Cleared, holdAfter(a.Incident.Recurrences, r.KeepFiringFor), r.At) {
		s.end(a, r.At)
	}
}
