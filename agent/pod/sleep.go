package pod

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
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

// sleepPhase is where a pod is in the cycle awake, asleep, waking. The trap is armed unless the pod is awake.
type sleepPhase int

const (
	awake  sleepPhase = iota
	asleep            // includes the time that the containers take to stop
	waking
)

// sleepState belongs to the worker's goroutine, except for called.
type sleepState struct {
	phase    sleepPhase
	record   sleepRecord
	recalled bool // whether the record was read from disk
	trap     Trap // nil unless the pod may sleep
	armed    bool // whether this agent has armed the trap
	// called is set by a connection to the armed trap.
	called atomic.Bool
	// steadySince is since when all containers have been ready; zero if they are not.
	steadySince time.Time
	wakeBegan   time.Time
	// releasedAt is when held connections were last let through.
	releasedAt time.Time
	// deletedAt is when the worker first saw the pod's deletion.
	deletedAt time.Time
}

// minIdleCheck is the shortest interval between two checks for idleness.
const minIdleCheck = 250 * time.Millisecond

// idleTime returns how long the pod must be idle before it sleeps, or 0 and why it cannot sleep.
func (w *worker) idleTime(pod *corev1.Pod) (idle time.Duration, problem string) {
	if !podsleep.Enabled(pod.Annotations) {
		return 0, ""
	}
	idle, errs := podsleep.Parse(pod.Annotations, &pod.Spec, field.NewPath("metadata", "annotations"))
	switch handler := w.state.Sandbox.Handler; {
	case len(errs) > 0:
		return 0, errs[0].Error()
	case w.cfg.NewTrap == nil:
		return 0, "this node does not support sleeping pods"
	case handler != "" && handler != "runc" && handler != "crun":
		return 0, fmt.Sprintf("a pod with the runtime handler %q cannot sleep, because it may not use the node's network stack", handler)
	}
	return idle, ""
}

// syncSleep runs at the end of a sync, even of one that failed, and returns the delay before the next sync.
func (w *worker) syncSleep(ctx context.Context, pod *corev1.Pod) (again time.Duration, err error) {
	s := &w.sleep
	if s.trap == nil && s.record.Containers == nil && !podsleep.Enabled(pod.Annotations) {
		return 0, nil
	}
	if ctx.Err() != nil || w.failure != nil || podstate.Terminal(pod) || !w.state.Sandbox.Ready {
		return 0, nil
	}
	if pod, err = w.m.ledger.Allocated(pod); err != nil {
		return 0, err
	}
	if s.phase == awake && pod.DeletionTimestamp != nil {
		return 0, nil
	}
	if s.phase == awake {
		return w.watchIdleness(ctx, pod)
	}
	if !s.armed { // The previous agent put the pod to sleep.
		if s.trap == nil {
			s.trap = w.newTrap()
		}
		if err := s.trap.Adopt(); err != nil && s.phase == asleep {
			s.called.Store(true) // Nothing else would wake the pod.
			w.Log.Warn("watching for connections to a sleeping pod failed; waking the pod", "error", err)
		}
		s.armed = true
		for _, c := range podspec.LongRunning(pod) { // Cache what the containers need to wake during an API outage.
			_, _ = w.configs.Environment(ctx, pod, c, w.resumes(c)) // The container's start reports errors.
		}
	}
	if s.phase == asleep {
		return 0, w.stopForSleep(ctx, pod)
	}
	return w.finishWake(ctx, pod)
}

func (w *worker) newTrap() Trap {
	return w.cfg.NewTrap(w.state.Sandbox.NetNS, func() {
		w.sleep.called.Store(true)
		w.poke()
	})
}

// watchIdleness puts an awake pod to sleep once it has been idle for long enough.
func (w *worker) watchIdleness(ctx context.Context, pod *corev1.Pod) (again time.Duration, err error) {
	s := &w.sleep
	if s.record.Containers != nil && len(w.sleepers()) == 0 {
		if err := w.saveSleep(sleepRecord{}); err != nil {
			return 0, err
		}
	}
	idle, _ := w.idleTime(pod)
	if idle == 0 {
		if s.trap != nil {
			if err := s.trap.Remove(); err != nil {
				return 0, fmt.Errorf("stop counting connections: %w", err)
			}
			w.closeTrap()
		}
		return 0, nil
	}
	if s.trap == nil {
		s.trap, s.armed = w.newTrap(), true // An agent may have been killed before it recorded the sleep.
	}
	if err := w.releaseTrap(); err != nil {
		return 0, err
	}
	now := time.Now()
	since, err := s.trap.IdleSince(now)
	if err != nil {
		return 0, fmt.Errorf("count connections: %w", err)
	}
	if !w.steady(pod) {
		s.steadySince = time.Time{}
		return 0, nil
	}
	if s.steadySince.IsZero() {
		s.steadySince = now
	}
	if left := idle - min(now.Sub(since), now.Sub(s.steadySince), w.unheldFor(now)); left > 0 {
		return min(left, max(idle/10, minIdleCheck)), nil
	}
	return minIdleCheck, w.fallAsleep(ctx, pod, idle)
}

// steady reports whether the pod is ready, and has no work in progress.
func (w *worker) steady(pod *corev1.Pod) bool {
	p := w.decide(pod)
	return w.containersReady(pod) && len(p.start)+len(p.stop) == 0 && !w.resizes(pod, p) && !mountsChangedConfig(pod) &&
		!slices.ContainsFunc(w.state.Containers, func(c runtime.Container) bool {
			return c.State == runtime.Running && podspec.LongRunningContainer(pod, c.Name) == nil // an ephemeral container
		})
}

// containersReady reports whether all regular containers and sidecars run and are ready.
func (w *worker) containersReady(pod *corev1.Pod) bool {
	latest := w.state.Latest()
	for _, c := range podspec.LongRunning(pod) {
		l := latest[c.Name]
		if _, ready := w.probed(c, l.ID); l.State != runtime.Running || !ready {
			return false
		}
	}
	return true
}

// fallAsleep arms the trap, records the sleep, and stops the containers, in this order.
func (w *worker) fallAsleep(ctx context.Context, pod *corev1.Pod, idle time.Duration) (err error) {
	s := &w.sleep
	if !w.markDormant() {
		return nil
	}
	s.called.Store(false)
	s.armed = true
	ok, err := s.trap.Arm()
	if ok && err == nil {
		err = w.saveSleep(recordOf(pod, w.state.Latest()))
	}
	if !ok || err != nil {
		w.markAwake()
		s.steadySince = time.Now()
		if err = errors.Join(err, w.releaseTrap()); err != nil {
			w.Event(pod, corev1.EventTypeWarning, "FailedSleep", "The pod stays awake: %v", err)
			return fmt.Errorf("put the pod to sleep: %w", err)
		}
		return nil
	}
	s.phase = asleep
	w.Event(pod, corev1.EventTypeNormal, "Sleeping", "Stopping the containers after %s without connections", idle)
	w.stopProbes()
	w.publish(pod)
	return w.stopForSleep(ctx, pod)
}

// stopForSleep stops what still runs. A connection that arrives meanwhile is held, and wakes the pod afterwards.
func (w *worker) stopForSleep(ctx context.Context, pod *corev1.Pod) error {
	if w.state.Running() {
		err := w.stopAll(ctx, pod, podspec.GracePeriod(pod))
		w.lifecycle.GraceBegan = time.Time{}
		if err = errors.Join(err, w.state.Refresh(ctx)); err != nil {
			return err
		}
	}
	if w.wakeCause(pod) != "" {
		w.poke()
	}
	return nil
}

func (w *worker) releaseTrap() error {
	if s := &w.sleep; s.armed {
		if err := s.trap.Release(); err != nil {
			return fmt.Errorf("release held connections: %w", err)
		}
		s.armed = false
	}
	return nil
}

func (w *worker) closeTrap() {
	if s := &w.sleep; s.trap != nil {
		s.trap.Close()
		s.trap, s.armed = nil, false
	}
}

// endSleep forgets the sleep of a pod that terminates or has lost its sandbox. Its containers then count as exited.
func (w *worker) endSleep() {
	s := &w.sleep
	if s.trap == nil && s.record.Containers == nil {
		return
	}
	// Neither error matters, because the network namespace and the record's containers are never used again.
	_, _ = w.releaseTrap(), w.saveSleep(sleepRecord{})
	w.closeTrap()
	s.phase, s.record = awake, sleepRecord{}
	w.objects.PreferCache(false)
	w.markAwake()
}
