package alert

import (
	"maps"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// BatchWait is how long a firing alert waits for others, before its first message.
	BatchWait   = 30 * time.Second
	repeatAfter = 4 * time.Hour
)

// A receiver gets a message at most every minPause. After burst messages within burstWindow, the pause is longPause.
const (
	minPause    = 30 * time.Second
	longPause   = 5 * time.Minute
	burst       = 10
	burstWindow = 30 * time.Minute

	firstRetry, lastRetry = 15 * time.Second, 2 * time.Minute
)

// Audience is a receiver's identity and filters.
type Audience struct {
	ID         string
	Namespaces []string
	// Severity is the lowest severity, or empty.
	Severity string
}

func (to Audience) wants(a Alert) bool {
	concerned := slices.ContainsFunc(to.Namespaces, func(namespace string) bool { return slices.Contains(a.Namespaces, namespace) })
	return rank(a.Severity) >= rank(to.Severity) && (concerned || len(to.Namespaces) == 0)
}

// Silence suppresses the messages about the firing alerts that match all of its fields that are set.
type Silence struct {
	ID        string `json:"id"`
	Namespace string `json:"namespace,omitempty"`
	// Alert is an ID or a name.
	Alert   string            `json:"alert,omitempty"`
	Labels  map[string]string `json:"labels,omitempty"`
	Expires time.Time         `json:"expires"`
	Comment string            `json:"comment,omitempty"`
	Author  string            `json:"author"`
}

// Matches reports whether the silence applies to an alert, until the silence expires.
func (s Silence) Matches(a Alert) bool {
	if s.Namespace != "" && s.Namespace != a.Namespace || s.Alert != "" && s.Alert != a.ID && s.Alert != a.Name {
		return false
	}
	for name, value := range s.Labels {
		if a.Labels[name] != value {
			return false
		}
	}
	return true
}

// SilencedUntil returns when the last matching silence expires, or zero.
func (a Alert) SilencedUntil(silences []Silence) (until time.Time) {
	for _, s := range silences {
		if s.Expires.After(until) && s.Matches(a) {
			until = s.Expires
		}
	}
	return until
}

// Batch is the content of one message.
type Batch struct {
	// New are the firing alerts that are news, or a reminder. Ongoing are the other firing alerts.
	New, Ongoing, Resolved []Alert
	// Superseded resolves the former labels of the alerts whose severity has changed, for receivers that identify an alert by
	// its labels.
	Superseded []Alert
}

// HasNews reports whether a person needs the message.
func (b Batch) HasNews() bool { return len(b.New)+len(b.Resolved) > 0 }

// Due returns what a receiver should be told now.
func (s Set) Due(to Audience, silences []Silence, now time.Time) (b Batch) {
	var ripe, remind bool
	for _, a := range slices.SortedFunc(maps.Values(s), Compare) {
		notice, owed := a.Notices[to.ID]
		switch {
		case !a.Ended.IsZero() && owed:
			b.Resolved = append(b.Resolved, a)
		case !a.Firing() || !to.wants(a) || a.SilencedUntil(silences).After(now):
		case !owed && a.Source == Problems && (!a.Cleared.IsZero() || a.Tentative): // It may have ended while it waited for its batch.
		case a.Severity != notice.Severity:
			b.New = append(b.New, a)
			ripe = ripe || Passed(a.Fired, BatchWait, now)
		default:
			b.Ongoing = append(b.Ongoing, a)
			remind = remind || Passed(notice.At, repeatAfter, now)
		}
	}
	if !ripe {
		b.New = nil
	}
	if remind {
		b.New, b.Ongoing = append(b.New, b.Ongoing...), nil
	}
	for _, a := range slices.Concat(b.New, b.Resolved) {
		if former := a.Notices[to.ID].Severity; former != "" && former != a.Severity {
			a.Severity, a.Labels, a.Ended = former, withSeverity(a.Labels, former), now
			b.Superseded = append(b.Superseded, a)
		}
	}
	return b
}

// Attempt records that a batch is due. From then on, the receiver is owed the resolutions, so it hears of an alert even if
// it is down, or its rate is limited, for as long as the alert lasts.
func (s Set) Attempt(b Batch, receiver string) {
	for _, a := range b.New {
		if _, owed := a.Notices[receiver]; !owed {
			s[a.ID] = s[a.ID].with(receiver, Notice{})
		}
	}
}

// Delivered records that a receiver has accepted a batch. No Observe may come between Due and Delivered.
func (s Set) Delivered(b Batch, receiver string, now time.Time) {
	for _, a := range b.New {
		s[a.ID] = s[a.ID].with(receiver, Notice{At: now, Severity: a.Severity})
	}
	for _, a := range b.Resolved {
		s[endedKey(a.ID)] = s[endedKey(a.ID)].without(receiver)
	}
}

// Pace limits the rate of the requests to one receiver. The zero value allows a request.
type Pace struct {
	// sent has the times of the last messages, newest first.
	sent     []time.Time
	tried    time.Time
	failures int
}

// Allows reports whether a message may be sent. A receiver that is a program is exempt from the limit on bursts.
func (p Pace) Allows(now time.Time, program bool) bool {
	switch {
	case p.failures > 0:
		return Passed(p.tried, wait.Exponential(firstRetry, lastRetry, p.failures-1), now)
	case !program && len(p.sent) == burst && !Passed(p.sent[burst-1], burstWindow, now):
		return Passed(p.tried, longPause, now)
	}
	return Passed(p.tried, minPause, now)
}

// Idle reports whether no request has succeeded for a duration.
func (p Pace) Idle(d time.Duration, now time.Time) bool {
	return len(p.sent) == 0 || Passed(p.sent[0], d, now)
}

// After returns the pace after a request.
func (p Pace) After(now time.Time, succeeded bool) Pace {
	if !succeeded {
		return Pace{sent: p.sent, tried: now, failures: p.failures + 1}
	}
	return Pace{sent: append([]time.Time{now}, p.sent[:min(len(p.sent), burst-1)]...), tried: now}
}
