package alert

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// The pause before an update of an incident doubles with each update that the receiver has had.
const firstUpdatePause, lastUpdatePause = 30 * time.Second, 15 * time.Minute

// Update says what has changed, if the alert is in Batch.New and the receiver already knows its incident. Otherwise, and
// for a reminder, it returns "".
func (a Alert) Update() string { return a.update }

// changes describes what a receiver has not been told about an incident. It is due once a change has lasted. It is urgent
// if another workload is down, which would be a new critical alert if the workload had a different cause.
func (a Alert) changes(to Audience, silences []Silence, now time.Time) (text string, due, urgent bool) {
	last := a.Notices[to.ID]
	if last.At.IsZero() {
		return "", false, false
	}
	var parts []string
	if rank(a.Severity) > rank(last.Severity) {
		parts = append(parts, "the severity is now "+a.Severity)
	}
	if causes := a.Incident.Causes; len(causes) > 0 && causes[len(causes)-1].Revision > last.Revision {
		parts = append(parts, "the cause has changed")
		due = Passed(causes[len(causes)-1].Since, BatchWait, now)
	}
	var joined, left []Workload
	for _, v := range a.Incident.Victims {
		switch {
		case v.Revision <= last.Revision || !to.selects(v.Namespace):
		case v.affected():
			joined = append(joined, v.Workload)
			silenced := a.victimSilencedUntil(v, silences).After(now)
			isNews := !silenced && Passed(v.Since, victimWait, now)
			due = due || isNews
			urgent = urgent || (isNews && v.down && a.Severity == Critical)
		default: // The message uses up the victim's revision, so its return would be no news.
			left = append(left, v.Workload)
		}
	}
	if len(joined) > 0 {
		parts = append(parts, "now also affects "+a.enumerate(joined))
	}
	if len(left) > 0 {
		parts = append(parts, "has meanwhile affected "+a.enumerate(left))
	}
	paused := !Passed(last.At, wait.Exponential(firstUpdatePause, lastUpdatePause, last.Updates), now)
	due = due && (urgent || !paused) && !a.mayBeOver()
	return strings.Join(parts, "; "), due, due && urgent
}

// enumerate names the first workloads, with their namespaces if the alert has several.
func (a Alert) enumerate(workloads []Workload) string {
	const named = 3
	var names []string
	for _, w := range workloads[:min(len(workloads), named)] {
		name := w.String()
		if w.Namespace != a.Namespace {
			name += " in " + w.Namespace
		}
		names = append(names, name)
	}
	if len(workloads) > named {
		names = append(names, fmt.Sprintf("and %d more", len(workloads)-named))
	}
	return strings.Join(names, ", ")
}

// resolvedFor returns the resolution for a receiver whose namespaces have recovered, while the incident continues in
// others. It has none of the texts about those.
func (a Alert) resolvedFor(to Audience, now time.Time) Alert {
	var own []Workload
	for _, v := range a.Incident.Victims {
		if v.Name != "" && to.selects(v.Namespace) {
			own = append(own, v.Workload)
		}
	}
	subject := strings.Join(to.Namespaces, ", ")
	if len(own) == 1 {
		subject = own[0].Name + " in " + own[0].Namespace
	}
	a.Description = Description{
		Name:     a.Name,
		Severity: a.Severity,
		Labels:   a.Labels,
		Title:    Line(subject, 128) + " is no longer affected by " + a.CurrentCause(),
		Affects:  a.enumerate(own),
		Path:     "/",
	}
	a.Since, a.Cleared = a.periodFor(to, now)
	a.Ended = now
	return a
}

// periodFor returns when the first victim in a receiver's namespaces was affected, and when the last recovered.
func (a Alert) periodFor(to Audience, now time.Time) (since, cleared time.Time) {
	var starts, recoveries []time.Time
	for _, v := range a.Incident.Victims {
		if to.selects(v.Namespace) && !v.Recovered.IsZero() {
			starts = append(starts, a.StartOf(v))
			recoveries = append(recoveries, v.Recovered)
		}
	}
	if len(starts) == 0 {
		return a.Began(), now
	}
	return slices.MinFunc(starts, time.Time.Compare), slices.MaxFunc(recoveries, time.Time.Compare)
}

func (to Audience) selects(namespace string) bool {
	return len(to.Namespaces) == 0 || slices.Contains(to.Namespaces, namespace)
}
