package alert

import (
	"maps"
	"slices"
	"time"
)

const (
	// BatchWait is how long a firing alert waits for others, before its first message.
	BatchWait   = 30 * time.Second
	repeatAfter = 4 * time.Hour
)

// Audience is a receiver's identity and filters.
type Audience struct {
	ID         string
	Namespaces []string
	// Severity is the lowest severity, or empty.
	Severity string
}

func (to Audience) concerns(a Alert) bool {
	return len(to.Namespaces) == 0 || slices.ContainsFunc(a.Namespaces, to.selects)
}

func (to Audience) wants(a Alert) bool {
	return rank(a.Severity) >= rank(to.Severity) && to.concerns(a)
}

// Batch is the content of one message.
type Batch struct {
	// New are the firing alerts that are news, or a reminder. Ongoing are the other firing alerts.
	New, Ongoing, Resolved []Alert
	// Superseded resolves the former labels of the alerts whose severity has changed, for receivers that identify an alert by
	// its labels.
	Superseded []Alert
	// Urgent is set if New has a critical failure of which the receiver has not heard.
	Urgent bool
}

// HasNews reports whether a person needs the message.
func (b Batch) HasNews() bool { return len(b.New)+len(b.Resolved) > 0 }

// Due returns what a receiver should be told now.
func (s Set) Due(to Audience, silences []Silence, now time.Time) (b Batch) {
	var ripe, remind bool
	var merged []Alert
	for _, a := range slices.SortedFunc(maps.Values(s), Compare) {
		notice, owed := a.Notices[to.ID]
		if a.Namespace == "" && len(to.Namespaces) > 0 { // The log may belong to another namespace.
			a.LastLogLine = nil
			a.Output = ""
		}
		switch {
		case owed && !a.Ended.IsZero():
			b.Resolved = append(b.Resolved, a)
			continue
		case owed && a.Source == Problems && !to.concerns(a):
			b.Resolved = append(b.Resolved, a.resolvedFor(to, now))
			continue
		case !a.Firing() || !to.wants(a) || a.silencedFor(to, silences).After(now):
			continue
		case a.Merged(): // Only Alertmanager needs to hear that it still fires.
			if notice.Severity == a.Severity {
				merged = append(merged, a)
			}
			continue
		case !owed && a.mayBeOver(): // It may have ended while it waited for its batch.
			continue
		}
		update, updateDue, urgent := a.changes(to, silences, now)
		a.Cause = a.Explanation()
		a.update = update
		if a.Severity == notice.Severity && !updateDue {
			b.Ongoing = append(b.Ongoing, a)
			remind = remind || Passed(notice.At, repeatAfter, now)
			continue
		}
		b.New = append(b.New, a)
		isDue := updateDue || a.waitedForBatch(to, now)
		isNewlyCritical := a.Severity == Critical && notice.Severity != Critical
		ripe = ripe || isDue
		b.Urgent = b.Urgent || urgent || (isDue && isNewlyCritical)
	}
	if !ripe {
		b.New = nil
	}
	if remind {
		b.New = append(b.New, b.Ongoing...)
		b.Ongoing = nil
	}
	b.Ongoing = append(b.Ongoing, merged...)
	b.Superseded = superseded(slices.Concat(b.New, b.Resolved), to.ID, now)
	return b
}

func (a Alert) mayBeOver() bool { return a.Source == Problems && (!a.Cleared.IsZero() || a.Tentative) }

// waitedForBatch reports whether a firing alert may be sent. A namespace that an incident reaches later waits as long as
// it would for a new alert.
func (a Alert) waitedForBatch(to Audience, now time.Time) bool {
	if !Passed(a.Fired, BatchWait, now) {
		return false
	}
	if len(to.Namespaces) == 0 || len(a.Incident.Victims) == 0 || slices.ContainsFunc(a.untrackedNamespaces(), to.selects) {
		return true
	}
	return slices.ContainsFunc(a.Incident.Victims, func(v Victim) bool {
		lasted := v.affected() && Passed(v.Since, victimWait, now)
		return to.selects(v.Namespace) && (v.Since.Equal(a.Since) || lasted)
	})
}

func superseded(alerts []Alert, receiver string, now time.Time) (found []Alert) {
	for _, a := range alerts {
		former := a.Notices[receiver].Severity
		if former == "" || former == a.Severity {
			continue
		}
		a.Severity = former
		a.Labels = withSeverity(a.Labels, former)
		a.Ended = now
		found = append(found, a)
	}
	return found
}
