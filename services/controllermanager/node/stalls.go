package node

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/process/pace"
	"github.com/musterhq/muster/internal/process/tick"
)

const (
	// stallTick is how often the process checks that it runs, and minStall is the shortest gap that is a stall.
	stallTick, minStall = time.Second, 2500 * time.Millisecond
	// maxQueueDelay is how long goroutines may wait for a CPU before a probe's timeout says nothing about its node.
	maxQueueDelay = probeTimeout / 2
	// maxExcused limits the consecutive failures of a node that are blamed on this process, so that even a server
	// that is always overloaded detects failed nodes.
	maxExcused = 30
	// maxStalls does the same for stalls that are less than stallSeries apart. Further stalls restart no timer.
	maxStalls, stallSeries = 3, time.Minute
)

// Stalls detects when this process did not run, for example on a paused or swapping machine. All timers expire
// during a stall, but the process has not seen what the nodes did in that time. A nil *Stalls reports no stalls.
type Stalls struct {
	mu     sync.Mutex
	ran    time.Time // when the process was last seen running; zero at first
	ended  time.Time // the end of the last stall that counts
	latest time.Time // the end of the last stall
	series int       // stalls in short succession
	busy   time.Time // when the process was last stalled or short of CPU time
}

// Run observes the process until ctx is canceled.
func (s *Stalls) Run(ctx context.Context, log *slog.Logger) error {
	for before := time.Now(); ; before = time.Now() {
		s.last(before)
		if !tick.Wait(ctx, stallTick) {
			return nil
		}
		if gap := time.Since(before); gap >= minStall {
			log.Warn("this process did not run: the machine was paused, or is short of CPU time or memory", "duration", gap.Round(time.Second))
		}
	}
}

// last returns when the last stall ended. The first goroutine that runs after a stall detects it.
func (s *Stalls) last(now time.Time) time.Time {
	if s == nil {
		return time.Time{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ran.IsZero() && now.Sub(s.ran) >= minStall {
		if s.ran.Sub(s.latest) >= stallSeries {
			s.series = 0
		}
		s.series++
		if s.series <= maxStalls {
			s.ended = now
		}
		s.latest, s.busy = now, now
	}
	s.ran = instant.Latest(s.ran, now)
	return s.ended
}

// sample checks whether the process is short of CPU time. late is how long ago the caller should have run.
func (s *Stalls) sample(late time.Duration) {
	if s != nil && late+pace.Delay() >= maxQueueDelay {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.busy = time.Now()
	}
}

// busySince reports whether the process has been stalled or short of CPU time since t.
func (s *Stalls) busySince(t time.Time) bool {
	if s == nil {
		return false
	}
	s.last(time.Now())
	s.sample(0)
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.busy.Before(t)
}

// grace returns the remaining time in which nodes can show that they are healthy after a stall, or 0.
func (s *Stalls) grace(now time.Time) time.Duration {
	return max(0, s.last(now).Add(returnGrace).Sub(now))
}

// WithStalls makes the monitor ignore failures that a stall may have caused.
func (m *Monitor) WithStalls(s *Stalls) *Monitor {
	m.stalls = s
	return m
}

// WithStalls suspends evictions and failovers after a stall, for long enough to probe the nodes again.
func (c *Controller) WithStalls(s *Stalls) *Controller {
	c.zoneHealth.stalls = s
	return c
}

// excuse reports whether to ignore a probe that began at begun, because this process may have caused its failure.
func (m *Monitor) excuse(t *target, r Report, begun time.Time) bool {
	if r.Outcome == Responded {
		t.excused = 0
	}
	if r.Outcome != NoResponse || t.excused >= maxExcused || !m.stalls.busySince(begun) {
		return false
	}
	t.excused++
	return true
}
