package pod

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
)

const (
	// serveTime is how long released connections can delay a termination. A server that is stopped earlier may not have
	// accepted them yet.
	serveTime = 5 * time.Second
	// clientPoll is how often a deleted pod checks whether it still has clients.
	clientPoll = 100 * time.Millisecond
)

// owesClients reports whether a deleted pod must keep running, because an awake pod would already have served the
// connections that it holds or has just released.
func (w *worker) owesClients(pod *corev1.Pod) bool {
	s, now := &w.sleep, time.Now()
	if s.phase == awake && s.trap == nil || w.failure != nil || podstate.Terminal(pod) {
		return false
	}
	if s.deletedAt.IsZero() {
		s.deletedAt = now
	}
	switch {
	case !now.Before(w.clientDeadline(pod)):
		return false
	case s.phase != awake:
		return s.called.Load() || now.Sub(s.deletedAt) < lateClients(pod)
	case now.Sub(s.releasedAt) >= serveTime:
		return false
	}
	since, err := s.trap.IdleSince(now)
	return err == nil && min(now.Sub(since), now.Sub(s.releasedAt)) < 2*clientPoll
}

// lateClients returns how long a deleted pod that sleeps waits for connections from proxies that have not seen the deletion.
// An awake pod would serve them during the sleep of its preStop hook.
func lateClients(pod *corev1.Pod) time.Duration {
	wait := time.Second
	for _, c := range podspec.LongRunning(pod) {
		if l := c.Lifecycle; l != nil && l.PreStop != nil && l.PreStop.Sleep != nil {
			wait = max(wait, min(time.Duration(l.PreStop.Sleep.Seconds)*time.Second, podspec.GracePeriod(pod)))
		}
	}
	return wait
}

// clientDeadline returns when a deleted pod terminates even if it has clients. The grace period begins only then, unless
// the deletion has shortened it. The containers may have to stop before they can wake.
func (w *worker) clientDeadline(pod *corev1.Pod) time.Time {
	deadline := w.sleep.deletedAt.Add(podspec.GracePeriod(pod))
	if hurried(pod) {
		return deadline
	}
	return deadline.Add(podsleep.WakeTimeout + serveTime)
}

// hurried reports whether the pod was deleted with less than its own grace period.
func hurried(pod *corev1.Pod) bool {
	own := ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)
	return podspec.GracePeriod(pod) < time.Duration(own)*time.Second
}

// serveClients syncs a deleted pod like any other, so that it wakes.
func (w *worker) serveClients(ctx context.Context, pod *corev1.Pod) (again time.Duration, err error) {
	ctx, cancel := context.WithDeadline(ctx, w.clientDeadline(pod))
	defer cancel()
	again, err = w.keepRunning(ctx, pod)
	if hurried(pod) {
		w.lifecycle.GraceBegan = w.sleep.deletedAt
	}
	if ctx.Err() != nil {
		err = nil // The next sync terminates the pod.
	}
	return soonest(again, clientPoll), err
}
