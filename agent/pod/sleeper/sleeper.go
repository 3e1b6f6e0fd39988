// Package sleeper keeps the state of one pod's sleep: its phase, its trap, its record on disk and its holds. Package plan
// decides when the pod may sleep and must wake, and the pod's worker stops and starts the containers.
package sleeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/runstate"
)

// Trap holds the TCP connections to a sleeping pod; see package agent/sleep. Only the pod's worker calls it.
type Trap interface {
	// IdleSince returns when the pod last had a connection.
	IdleSince(now time.Time) (time.Time, error)
	// Arm begins to hold connections, unless one has arrived since IdleSince. Adopt does so unconditionally.
	Arm() (bool, error)
	Adopt() error
	// Listening reports whether the pod can accept the held connections.
	Listening() (bool, error)
	// Release lets connections through. Remove also stops counting them.
	Release() error
	Remove() error
	Close()
}

// Sleeper belongs to the worker's goroutine, except for its Holds.
type Sleeper struct {
	runstate.Scope
	// NewTrap is nil if no pod sleeps.
	NewTrap func(netns string, wake func()) Trap
	// Poke makes the worker sync.
	Poke func()
	// PreferCache is called with true when a wake begins, and with false when it ends.
	PreferCache func(bool)
	Holds       Holds

	sleep    plan.Sleep
	recalled bool // whether the record was read from disk
	trap     Trap // nil unless the pod may sleep
	armed    bool // whether this agent has armed the trap
	// called is set by a connection to the armed trap.
	called atomic.Bool
	// steadySince is since when all containers have been ready; zero if they are not.
	steadySince time.Time
	// releasedAt is when held connections were last let through.
	releasedAt time.Time
}

// Phase returns the phase of the sleep.
func (s *Sleeper) Phase() plan.SleepPhase { return s.sleep.Phase }

// Active reports whether the pod has a trap or a record.
func (s *Sleeper) Active() bool { return s.trap != nil || s.sleep.Record != nil }

// Observe returns the state of the sleep.
func (s *Sleeper) Observe() plan.Sleep {
	sleep := s.sleep
	sleep.Supported, sleep.Called, sleep.Held = s.NewTrap != nil, s.called.Load(), s.Holds.held()
	return sleep
}

// ObserveDeletion measures what decides whether a deleted pod still has clients.
func (s *Sleeper) ObserveDeletion() {
	now := time.Now()
	s.sleep.DeletedAt, s.sleep.ClientsIdle = cmp.Or(s.sleep.DeletedAt, now), nil
	if s.sleep.Phase != plan.Awake || s.trap == nil || now.Sub(s.releasedAt) >= plan.ServeTime {
		return
	}
	since, err := s.trap.IdleSince(now)
	if err == nil {
		s.sleep.ClientsIdle = new(min(now.Sub(since), now.Sub(s.releasedAt)))
	}
}

func (s *Sleeper) openTrap(netns string) {
	s.trap = s.NewTrap(netns, func() {
		s.called.Store(true)
		s.Poke()
	})
}

// Adopt takes over the trap of a pod that the previous agent put to sleep. It returns false if this agent has the trap.
func (s *Sleeper) Adopt(netns string) bool {
	if s.armed {
		return false
	}
	if s.trap == nil {
		s.openTrap(netns)
	}
	err := s.trap.Adopt()
	if err != nil && s.sleep.Phase == plan.Asleep {
		s.called.Store(true) // Nothing else would wake the pod.
		s.Log.Warn("watching for connections to a sleeping pod failed; waking the pod", "error", err)
	}
	s.armed = true
	return true
}

// minIdleCheck is the shortest interval between two checks for idleness.
const minIdleCheck = 250 * time.Millisecond

// WatchIdleness puts an awake pod into the phase Asleep once it has been idle for long enough. The caller then stops the
// containers. again is the delay before the next check.
func (s *Sleeper) WatchIdleness(o *plan.Observed) (again time.Duration, err error) {
	if s.sleep.Record != nil && len(o.Sleepers()) == 0 {
		if err := s.save(record{}); err != nil {
			return 0, err
		}
	}
	idle, _ := o.IdleTime()
	if idle == 0 {
		if s.trap != nil {
			if err := s.trap.Remove(); err != nil {
				return 0, fmt.Errorf("stop counting connections: %w", err)
			}
			s.closeTrap()
		}
		return 0, nil
	}
	if s.trap == nil {
		s.openTrap(o.Sandbox.NetNS)
		s.armed = true // An agent may have been killed before it recorded the sleep.
	}
	if err := s.releaseTrap(); err != nil {
		return 0, err
	}
	now := time.Now()
	since, err := s.trap.IdleSince(now)
	if err != nil {
		return 0, fmt.Errorf("count connections: %w", err)
	}
	if !o.Steady() {
		s.steadySince = time.Time{}
		return 0, nil
	}
	s.steadySince = cmp.Or(s.steadySince, now)
	if left := idle - min(now.Sub(since), now.Sub(s.steadySince), s.Holds.unheldFor(now)); left > 0 {
		return min(left, max(idle/10, minIdleCheck)), nil
	}
	return minIdleCheck, s.fallAsleep(o, idle)
}

// fallAsleep arms the trap, and then records the sleep.
func (s *Sleeper) fallAsleep(o *plan.Observed, idle time.Duration) error {
	if !s.Holds.markDormant() {
		return nil
	}
	s.called.Store(false)
	s.armed = true
	ok, err := s.trap.Arm()
	if ok && err == nil {
		err = s.save(recordOf(o))
	}
	if ok && err == nil {
		s.sleep.Phase = plan.Asleep
		s.Event(o.Pod, corev1.EventTypeNormal, "Sleeping", "Stopping the containers after %s without connections", idle)
		return nil
	}
	s.Holds.markAwake()
	s.steadySince = time.Now()
	err = errors.Join(err, s.releaseTrap())
	if err != nil {
		s.Event(o.Pod, corev1.EventTypeWarning, "FailedSleep", "The pod stays awake: %v", err)
		return fmt.Errorf("put the pod to sleep: %w", err)
	}
	return nil
}

// BeginWake lets the containers start.
func (s *Sleeper) BeginWake() {
	s.sleep.Phase, s.sleep.WakeBegan = plan.Waking, time.Now()
	s.PreferCache(true)
}

// listenSlice is how long AwaitListening waits.
const listenSlice = 500 * time.Millisecond

// AwaitListening waits briefly for the pod's ports, which is cheaper than a sync for each check.
func (s *Sleeper) AwaitListening(ctx context.Context) bool {
	for end := time.Now().Add(listenSlice); ctx.Err() == nil && time.Now().Before(end); time.Sleep(plan.ListenPoll) {
		listening, err := s.trap.Listening()
		if err != nil {
			s.Log.Warn("checking the ports of a waking pod failed; releasing its connections", "error", err)
		}
		if listening || err != nil {
			return true
		}
	}
	return false
}

// EndWake releases the held connections. problem is why the wake failed, or "". WatchIdleness retries after an error.
func (s *Sleeper) EndWake(pod *corev1.Pod, problem string) error {
	err := s.releaseTrap()
	s.sleep.Phase, s.steadySince = plan.Awake, time.Time{}
	s.PreferCache(false)
	if problem != "" {
		s.Event(pod, corev1.EventTypeWarning, "FailedWake", "The pod failed to wake: %s", problem)
	} else if s.called.Load() {
		s.releasedAt = time.Now()
	}
	s.Holds.markAwake()
	return err
}

func (s *Sleeper) releaseTrap() error {
	if s.armed {
		if err := s.trap.Release(); err != nil {
			return fmt.Errorf("release held connections: %w", err)
		}
		s.armed = false
	}
	return nil
}

func (s *Sleeper) closeTrap() {
	if s.trap != nil {
		s.trap.Close()
		s.trap, s.armed = nil, false
	}
}

// End forgets the sleep of a pod that terminates or has lost its sandbox. Its containers then count as exited.
func (s *Sleeper) End() {
	if !s.Active() {
		return
	}
	// Neither error matters, because the network namespace and the record's containers are never used again.
	_, _ = s.releaseTrap(), s.save(record{})
	s.sleep.Phase, s.sleep.Record = plan.Awake, nil
	s.PreferCache(false)
	s.Close()
}

// Close ends the waits of holds, and leaves the trap to the next agent.
func (s *Sleeper) Close() {
	s.closeTrap()
	s.Holds.markAwake()
}
