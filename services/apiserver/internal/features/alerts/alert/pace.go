package alert

import (
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// A receiver gets a message at most every minPause. After burst messages within burstWindow, the pause is longPause.
const (
	minPause    = 30 * time.Second
	longPause   = 5 * time.Minute
	burst       = 10
	burstWindow = 30 * time.Minute

	firstRetry = 15 * time.Second
	lastRetry  = 2 * time.Minute
)

// Pace limits the rate of the requests to one receiver. The zero value allows a request.
type Pace struct {
	// sent has the times of the last messages, newest first.
	sent     []time.Time
	tried    time.Time
	failures int
}

// Allows reports whether a message may be sent. An urgent message, and any message to a program, is exempt from the limit
// on bursts.
func (p Pace) Allows(now time.Time, exempt bool) bool {
	switch {
	case p.failures > 0:
		return Passed(p.tried, wait.Exponential(firstRetry, lastRetry, p.failures-1), now)
	case !exempt && len(p.sent) == burst && !Passed(p.sent[burst-1], burstWindow, now):
		return Passed(p.tried, longPause, now)
	}
	return Passed(p.tried, minPause, now)
}

// Idle reports whether no request has succeeded for a duration.
func (p Pace) Idle(d time.Duration, now time.Time) bool {
	return len(p.sent) == 0 || Passed(p.sent[0], d, now)
}

// WithoutBackoff returns the pace as it was after the last successful request.
func (p Pace) WithoutBackoff() Pace {
	if len(p.sent) == 0 {
		return Pace{}
	}
	return Pace{sent: p.sent, tried: p.sent[0]}
}

// After returns the pace after a request.
func (p Pace) After(now time.Time, succeeded bool) Pace {
	if !succeeded {
		return Pace{sent: p.sent, tried: now, failures: p.failures + 1}
	}
	return Pace{sent: append([]time.Time{now}, p.sent[:min(len(p.sent), burst-1)]...), tried: now}
}
