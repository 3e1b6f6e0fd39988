package alert

import (
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/process/instant"
)

const (
	// maxVictims limits the workloads that an incident tracks. Beyond that, it tracks only their namespaces.
	maxVictims = 500
	// maxNamespaceVictims limits the namespaces whose recovery an incident tracks. Of the others, it has only the names.
	maxNamespaceVictims = 100
	// victimWait is how long a new victim must be affected before that is news. It is the delay of a new alert.
	victimWait = time.Minute + BatchWait
	// maxDegraded is how long a victim without a problem holds an incident open, unless the victim is down.
	maxDegraded = 15 * time.Minute
)

// Workload identifies a victim. With only a namespace, it stands for all affected objects of that namespace.
type Workload struct {
	Kind      string `json:"kind,omitempty"`
	Namespace string `json:"namespace"`
	Name      string `json:"name,omitempty"`
}

// String returns KIND/NAME.
func (w Workload) String() string { return Line(strings.ToLower(w.Kind)+"/"+w.Name, 256) }

// Impairment is how a workload falls short, whether or not it has a problem.
type Impairment struct {
	// Down is set if the workload does not work at all.
	Down bool
	// LastSuccess is the end of a CronJob's last successful run.
	LastSuccess time.Time
}

// Victim is a workload that an incident has affected.
type Victim struct {
	Workload
	// Since is when the workload was first affected, and Revision is the incident's revision at that time.
	Since    time.Time `json:"since"`
	Revision int       `json:"revision,omitempty"`
	// Nodes is set if drained or stopped nodes fully explain why the workload is affected. Silences cover the victim if
	// they name a node of each element.
	Nodes [][]string `json:"nodes,omitempty"`
	// Left is when the incident's problems stopped affecting the workload. Recovered is since when it has worked.
	Left      time.Time `json:"left,omitzero"`
	Recovered time.Time `json:"recovered,omitzero"`
	// Released is set once the recovery has lasted. Recurrences counts how often the workload was affected again after that.
	Released    bool `json:"released,omitempty"`
	Recurrences int  `json:"recurrences,omitempty"`
	// Calm is how long a workload that fails again and again must work after Failed, its last failure. A server's history is
	// only in memory, so both are stored.
	Calm   time.Duration `json:"calm,omitempty"`
	Failed time.Time     `json:"failed,omitzero"`

	// down is Impairment.Down in the last search.
	down bool
}

// stable reports whether the workload is not expected to fail again.
func (v Victim) stable(now time.Time) bool { return v.Calm == 0 || Passed(v.Failed, v.Calm, now) }

// observed adds what a search knows about the workload's failures. A change of the workload may have repaired it.
func (v Victim) observed(r Result) Victim {
	v.down = r.Unrecovered[v.Workload].Down
	calm := r.Unstable[v.Workload]
	if v.Calm+calm == 0 {
		return v
	}
	failed, changed := r.Past(v.Workload)
	if changed.After(v.Failed) {
		v.Calm = 0
	}
	v.Calm = max(v.Calm, calm)
	v.Failed = instant.Latest(v.Failed, failed)
	return v
}

func (v Victim) affected() bool { return v.Left.IsZero() }

func (v Victim) equal(other Victim) bool {
	return v.Workload == other.Workload && v.Revision == other.Revision && v.Released == other.Released &&
		v.Calm == other.Calm && v.Failed.Equal(other.Failed) &&
		v.Left.Equal(other.Left) && v.Recovered.Equal(other.Recovered) && slices.EqualFunc(v.Nodes, other.Nodes, slices.Equal)
}

func (i Incident) hasVictims(workloads []Workload) bool {
	for _, w := range workloads {
		if _, found := i.victim(w); !found {
			return false
		}
	}
	return true
}

func (i Incident) victim(w Workload) (_ Victim, found bool) {
	at := slices.IndexFunc(i.Victims, func(v Victim) bool { return v.Workload == w })
	if at < 0 {
		return Victim{}, false
	}
	return i.Victims[at], true
}

// trackVictims updates the victims, and the namespaces that the alert concerns. others is as in awaitRecovery.
func (a *Alert) trackVictims(findings []Finding, news bool, others map[Workload]Alert, r Result) {
	current := affectedBy(findings)
	untracked := map[Workload]bool{}
	for _, w := range current {
		untracked[w] = true
	}
	var victims []Victim
	for _, v := range a.Incident.Victims {
		v = v.observed(r)
		if untracked[v.Workload] {
			v = v.affectedAgain()
			v.Nodes = nodesOf(v.Workload, findings)
		} else {
			v = a.recovering(v, others[v.Workload].ID != "", r)
		}
		delete(untracked, v.Workload)
		// A workload that was affected too briefly to be news can still become news.
		brief := v.Released && v.Revision > 0 && v.Recurrences == 0 && !Passed(v.Since, victimWait, v.Left)
		if !brief {
			victims = append(victims, v)
		}
	}
	namespaceRoom := maxNamespaceVictims - countNamespaces(victims)
	for _, w := range current {
		full := len(victims) >= maxVictims
		if w.Name == "" {
			full = namespaceRoom <= 0
		}
		if !untracked[w] || full {
			continue
		}
		if w.Name == "" {
			namespaceRoom--
		}
		delete(untracked, w)
		v := Victim{Workload: w, Since: a.Since, Nodes: nodesOf(w, findings)}.observed(r)
		if news {
			v.Since = r.At
		}
		if news && w.Name != "" {
			a.Incident.Revision++
			v.Revision = a.Incident.Revision
		}
		victims = append(victims, v)
	}
	a.setVictims(victims, findings)
}

// setVictims also updates Namespaces, which includes the namespaces beyond the limits, because receivers select by it.
func (a *Alert) setVictims(victims []Victim, findings []Finding) {
	concerned := namespacesOf(victims)
	if len(findings) == 0 {
		concerned = append(concerned, a.untrackedNamespaces()...)
	}
	for _, f := range findings {
		concerned = append(concerned, f.Namespaces...)
	}
	a.Incident.Victims = victims
	if len(findings) > 0 || len(concerned) > 0 { // The last namespaces remain until the alert resolves.
		slices.Sort(concerned)
		a.Namespaces = slices.Compact(concerned)
	}
}

// untrackedNamespaces returns the namespaces that the alert concerns, but in which it waits for no victim.
func (a Alert) untrackedNamespaces() []string {
	tracked := namespacesOf(a.Incident.Victims)
	return slices.DeleteFunc(slices.Clone(a.Namespaces), func(namespace string) bool {
		_, found := slices.BinarySearch(tracked, namespace)
		return found
	})
}

// countNamespaces returns the number of victims that stand for a namespace.
func countNamespaces(victims []Victim) (n int) {
	for _, v := range victims {
		if v.Name == "" {
			n++
		}
	}
	return n
}

// affectedBy returns the workloads and the namespaces that findings affect, possibly with duplicates.
func affectedBy(findings []Finding) (all []Workload) {
	for _, f := range findings {
		all = append(all, f.Victims...)
		for _, namespace := range f.Namespaces {
			all = append(all, Workload{Namespace: namespace})
		}
	}
	return all
}

// nodesOf returns Victim.Nodes. An incident has several findings only if they have the same victims.
func nodesOf(w Workload, findings []Finding) (nodes [][]string) {
	for _, f := range findings {
		if len(f.Nodes[w]) == 0 {
			return nil
		}
		nodes = append(nodes, f.Nodes[w]...)
	}
	return nodes
}

func namespacesOf(victims []Victim) (namespaces []string) {
	for _, v := range victims {
		if !v.Released {
			namespaces = append(namespaces, v.Namespace)
		}
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}

func (v Victim) affectedAgain() Victim {
	if v.Released {
		v.Recurrences++
	}
	v.Left = time.Time{}
	v.Recovered = time.Time{}
	v.Released = false
	return v
}

// recovering updates a victim that none of the incident's problems affects. handedOver is set if another incident does.
func (a Alert) recovering(v Victim, handedOver bool, r Result) Victim {
	if v.Released {
		return v
	}
	if v.Left.IsZero() {
		v.Left = r.At
	}
	impairment, impaired := r.Unrecovered[v.Workload]
	overdue := Passed(v.Left, maxDegraded, r.At)
	switch {
	case impairment.LastSuccess.After(v.Left.Add(-time.Minute)): // The success has ended the problem, or followed it.
		impaired = false
	case a.aboutNode(): // The node works again, and its next failure must be news.
		impaired = impaired && !handedOver && !overdue
	case !impairment.Down:
		impaired = impaired && !overdue
	}
	if impaired {
		v.Recovered = time.Time{}
		return v
	}
	if v.Recovered.IsZero() {
		v.Recovered = r.At
	}
	hold := holdAfter(max(v.Recurrences, a.Incident.Recurrences), r.KeepFiringFor)
	v.Released = Passed(v.Recovered, hold, r.At) && v.stable(r.At)
	return v
}
