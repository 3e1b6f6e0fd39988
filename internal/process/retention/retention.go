// Package retention decides when stored data is old enough to delete, on a machine whose clock may be wrong.
//
// Data with a retention period has expired only if every setting that the wall clock has had during that period
// agrees. A step of the clock therefore never shortens the period: it is ignored until it has lasted as long as the
// period itself. A new process cannot tell a step from downtime, so it waits before it deletes what seems to have
// expired before its start. Nothing is stored.
//
// Validity is a different matter. Certificates and tokens are always checked against the wall clock.
package retention

import (
	"slices"
	"sync"
	"time"
)

const (
	// StartDelay is how long a new process doubts its clock, unless the retention period is shorter.
	StartDelay = 6 * time.Hour
	// shortDowntime is how long before the start of the process a deadline may lie and still be believed.
	shortDowntime = 10 * time.Minute
	// minStep is the smallest change between two readings that counts as a step.
	minStep = 2 * time.Second
	// settleTime is how long a setting must last to be settled.
	settleTime = 15 * time.Minute
	// maxSettings bounds the memory of a clock that keeps stepping.
	maxSettings = 64
)

// Clock follows the steps of the wall clock. It notices them when it is read, and needs no goroutine. Create it
// when its component starts. It is safe for concurrent use.
type Clock struct {
	wall      func() time.Time
	started   time.Time     // with the monotonic reading
	suspended time.Duration // before started

	mu      sync.Mutex
	current setting
	// earlier has the former settings that were behind all later ones, oldest first.
	earlier []setting
	// settledAt is the uptime from which the current setting is settled.
	settledAt time.Duration
}

// setting is a state of the wall clock between two steps.
type setting struct {
	// origin is the wall time that corresponds to an uptime of 0.
	origin time.Time
	// ended is the uptime at which the next step was noticed.
	ended time.Duration
}

// New returns a Clock that follows wall, or the system clock if wall is nil.
func New(wall func() time.Time) *Clock {
	if wall == nil {
		wall = time.Now
	}
	return &Clock{wall: wall, started: time.Now(), suspended: suspended(), current: setting{origin: wall().Round(0)}, settledAt: settleTime}
}

// Uptime returns the time since New, including suspends. No step affects it.
func (c *Clock) Uptime() time.Duration {
	return time.Since(c.started) + (suspended() - c.suspended).Truncate(time.Second)
}

// Now returns the earliest current time according to the settings that the clock has had during the last period.
func (c *Clock) Now(period time.Duration) time.Time {
	now, _ := c.read(period)
	return now
}

// Cutoff returns the time before which data with a retention period may be deleted. It is the Unix epoch while a
// new process doubts its clock.
func (c *Clock) Cutoff(period time.Duration) time.Time {
	now, uptime := c.read(period)
	if uptime < min(period, StartDelay) {
		return time.Unix(0, 0)
	}
	return now.Add(-period)
}

// Left returns how long to wait before asking again whether a period that began at since has ended. It has ended if
// the result is not positive. Unlike Cutoff, Left delays nothing after a short restart.
func (c *Clock) Left(since time.Time, period time.Duration) time.Duration {
	now, uptime := c.read(period)
	end := since.Round(0).Add(period)
	if end.Before(now.Add(-uptime - shortDowntime)) {
		return min(period, StartDelay) - uptime
	}
	return min(end.Sub(now), max(period, time.Minute)) // The clock may step meanwhile.
}

// Settled reports whether the wall clock has run for 15 minutes without a step, or has returned from a jump ahead.
// A stored time that is far ahead of a settled clock was written by a wrong clock.
func (c *Clock) Settled() bool {
	_, uptime := c.read(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	return uptime >= c.settledAt
}

func (c *Clock) read(period time.Duration) (now time.Time, uptime time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	wall, uptime := c.wall().Round(0), c.Uptime()
	c.follow(wall.Add(-uptime), uptime)
	for _, s := range c.earlier {
		if uptime-s.ended < period {
			return s.origin.Add(uptime), uptime
		}
	}
	return wall, uptime
}

// follow records a reading.
func (c *Clock) follow(origin time.Time, uptime time.Duration) {
	previous := c.current.origin
	c.current.origin = origin
	switch step := origin.Sub(previous); {
	case step >= minStep:
		c.earlier, c.settledAt = append(c.earlier, setting{previous, uptime}), uptime+settleTime
		if len(c.earlier) > maxSettings {
			c.earlier[1].origin = c.earlier[0].origin
			c.earlier = c.earlier[1:]
		}
	case step <= -minStep:
		c.settledAt = uptime + settleTime
		if slices.ContainsFunc(c.earlier, func(s setting) bool { return s.origin.Sub(origin).Abs() < time.Minute }) {
			c.settledAt = uptime
		}
		c.earlier = slices.DeleteFunc(c.earlier, func(s setting) bool { return !s.origin.Before(origin) })
	}
}
