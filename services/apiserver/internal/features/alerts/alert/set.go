package alert

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// A resolution waits for a failing receiver for at most keepEnded, and with at most maxEnded others.
const (
	keepEnded = 24 * time.Hour
	maxEnded  = 1000
)

// Set has the pending and firing alerts by ID, and the resolved alerts whose resolution is still owed or that
// may recur.
type Set map[string]Alert

// endedKey keeps a resolved alert apart from its recurrence, which must be pending again.
func endedKey(id string) string { return id + "-ended" }

// Result is what one search for problems, or one evaluation of a rule, has found.
type Result struct {
	Source string
	At     time.Time
	// Found is ordered by importance.
	Found []Finding
	// Omitted has the nodes and servers that a rule's query has missed, as in promapi.UseSamples.
	Omitted []string
	// Unsure, if not nil, reports whether the source may have missed an alert.
	Unsure func(Alert) bool
	// For and KeepFiringFor are as in Prometheus' rules.
	For, KeepFiringFor time.Duration
	// Room is how many alerts may be added.
	Room int
	// Unrecovered has the workloads that do not work as they should. It is only for problems.
	Unrecovered map[Workload]Impairment
	// Unstable has the workloads that fail again and again, each with how long it must work to count as stable.
	Unstable map[Workload]time.Duration
	// Past returns when a workload has last failed and last changed, as far as the server knows. Unstable needs it.
	Past func(Workload) (failed, changed time.Time)
	// Unheard is set if the cluster has no receiver.
	Unheard bool
}

// Finding is an alert's condition being true.
type Finding struct {
	ID string
	Description
	// Tentative is set if the condition may be over. The alert then keeps its state, but neither fires nor is sent.
	Tentative bool
	// Symptom is set if a problem says only that its one victim has failed over time, and names no cause.
	Symptom bool
	// Effects has the IDs of the findings that would be problems, if this problem did not explain them.
	Effects []string
	// Victims are the sorted workloads that a problem affects.
	Victims []Workload
	// Nodes has Victim.Nodes for the victims that have some.
	Nodes map[Workload][][]string
}

// Observe applies a result to the alerts of its source. It returns the number of findings for which there is no room.
func (s Set) Observe(r Result) (dropped int) {
	if r.Source == Problems {
		return s.observeIncidents(r)
	}
	found := make(map[string]bool, len(r.Found))
	for _, f := range r.Found {
		a, known := s[f.ID]
		if !known && r.Room <= 0 {
			dropped++
			continue
		}
		if !known {
			r.Room--
			a = Alert{ID: f.ID, Source: r.Source, Since: r.At}
		}
		found[f.ID] = true
		s[a.ID] = s.confirm(a, f, r)
	}
	for _, a := range s {
		if a.Source == r.Source && a.Ended.IsZero() && !found[a.ID] {
			s.miss(a, r)
		}
	}
	return dropped
}

// confirm returns an alert after a finding, which fires it if it has been pending long enough.
func (s Set) confirm(a Alert, f Finding, r Result) Alert {
	a.Description = a.updated(f.Description)
	a.Seen = r.At
	a.Cleared = time.Time{}
	if !a.Firing() && !f.Tentative && Passed(a.Since, r.For, r.At) {
		a.Fired = r.At
		if a.Tentative { // The confirmation may last only until the next restart, so BatchWait must not begin now.
			a.Fired = a.Since.Add(r.For)
		}
		// A receiver that has not heard of the last resolution still has the alert open.
		ended := s[endedKey(a.ID)]
		a.Notices = withoutRevisions(ended.Notices)
		a.receipts = ended.receipts
		delete(s, endedKey(a.ID))
	}
	a.Tentative = f.Tentative
	return a
}

// withoutRevisions returns the notices of an ended incident for the next one, whose revisions begin again.
func withoutRevisions(notices map[string]Notice) map[string]Notice {
	notices = maps.Clone(notices)
	for receiver, n := range notices {
		notices[receiver] = Notice{At: n.At, Severity: n.Severity}
	}
	return notices
}

// updated returns an alert's new description. A firing alert keeps its name and labels, by which webhooks and silences
// recognize it, and its severity only rises.
func (a Alert) updated(d Description) Description {
	if a.Source == Problems {
		d.Onset = a.start(d.Onset)
	}
	if !a.Firing() {
		return d
	}
	d.Name = a.Name
	d.Labels = a.Labels
	if d.Namespace != a.Namespace { // The labels may name an object of another namespace.
		d.Namespace = ""
	}
	if rank(d.Severity) <= rank(a.Severity) {
		d.Severity = a.Severity
		return d
	}
	d.Labels = withSeverity(a.Labels, d.Severity)
	return d
}

func withSeverity(labels map[string]string, severity string) map[string]string {
	labels = maps.Clone(labels)
	labels["severity"] = severity
	return labels
}

// miss applies a result that lacks the alert of a rule.
func (s Set) miss(a Alert, r Result) {
	switch {
	case r.Unsure != nil && r.Unsure(a):
		return
	case !a.Firing():
		delete(s, a.ID)
		return
	case a.Cleared.IsZero():
		a.Cleared = r.At
	}
	s[a.ID] = a
	if Passed(a.Cleared, r.KeepFiringFor, r.At) {
		s.end(a, r.At)
	}
}

func (s Set) end(a Alert, now time.Time) {
	a.Ended = now
	s[endedKey(a.ID)] = a
	delete(s, a.ID)
}

// RestartPending restarts the wait of a source's pending alerts, after a time in which their conditions were not observed.
func (s Set) RestartPending(source string, now time.Time) {
	for id, a := range s {
		if a.Source == source && a.Fired.IsZero() {
			a.Since = now
			s[id] = a
		}
	}
}

// Count returns the number of pending and firing alerts whose source is selected.
func (s Set) Count(selected func(source string) bool) (n int) {
	for _, a := range s {
		if a.Ended.IsZero() && selected(a.Source) {
			n++
		}
	}
	return n
}

// Prune forgets the receivers that no longer exist, and the resolved alerts that no receiver waits for.
func (s Set) Prune(receivers []string, now time.Time) {
	var ended []Alert
	for key, a := range s {
		for id := range a.Notices {
			if !slices.Contains(receivers, id) {
				a = a.without(id)
			}
		}
		s[key] = a
		switch {
		case a.Ended.IsZero():
		case !a.needed(now) || Passed(a.Ended, keepEnded, now):
			delete(s, key)
		default:
			ended = append(ended, a)
		}
	}
	owed := func(a Alert) int { return min(len(a.Notices), 1) }
	slices.SortFunc(ended, func(a, b Alert) int { return cmp.Or(owed(b)-owed(a), problemsFirst(a, b), b.Ended.Compare(a.Ended)) })
	for _, a := range ended[min(len(ended), maxEnded):] {
		delete(s, endedKey(a.ID))
	}
}

// needed reports whether a resolved alert is owed to a receiver or to the history, or may recur.
func (a Alert) needed(now time.Time) bool {
	unrecorded := len(a.receipts) > 0 && !Passed(a.receipts[len(a.receipts)-1].At, keepReceipts, now)
	mayRecur := a.Source == Problems && !Passed(a.Ended, flapWindow, now)
	return len(a.Notices) > 0 || unrecorded || mayRecur
}

// SameState reports whether there is no transition between two versions of an alert. Texts do not count, because they
// contain values that change with each evaluation.
func SameState(a, b Alert) bool {
	sameNotice := func(m, n Notice) bool {
		return m.At.Equal(n.At) && m.Severity == n.Severity && m.Revision == n.Revision
	}
	sameTimes := a.Since.Equal(b.Since) && a.Fired.Equal(b.Fired) && a.Cleared.Equal(b.Cleared) && a.Ended.Equal(b.Ended)
	sameIdentity := a.Name == b.Name && a.Severity == b.Severity && a.Namespace == b.Namespace && a.Onset.Equal(b.Onset)
	return sameTimes && sameIdentity && a.Incident.equal(b.Incident) && maps.EqualFunc(a.Notices, b.Notices, sameNotice)
}

func (a Alert) with(receiver string, n Notice) Alert {
	notices := map[string]Notice{}
	maps.Copy(notices, a.Notices)
	notices[receiver] = n
	a.Notices = notices
	return a
}

func (a Alert) without(receiver string) Alert {
	a.Notices = maps.Clone(a.Notices)
	delete(a.Notices, receiver)
	return a
}
