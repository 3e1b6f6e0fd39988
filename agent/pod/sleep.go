package pod

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/sleeper"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
)

// Trap holds the TCP connections to a sleeping pod.
type Trap = sleeper.Trap

// Hold keeps a pod awake until release is called. If the pod sleeps, Hold wakes it, and waits until it is ready,
// has failed to wake, or ctx ends.
func (m *Manager) Hold(ctx context.Context, podUID string) (release func()) {
	w := m.lookUp(podUID)
	if w == nil {
		return func() {}
	}
	return w.sleeper.Holds.Hold(ctx, w.poke)
}

// MaySleep returns the UIDs of the pods that sleep, or could.
func (m *Manager) MaySleep() (podUIDs []string) {
	for _, s := range m.Snapshots() {
		if podsleep.Enabled(s.Pod.Annotations) {
			podUIDs = append(podUIDs, string(s.Pod.UID))
		}
	}
	return podUIDs
}

// maySleep reports whether the pod has the annotation now. Any goroutine can call it.
func (w *worker) maySleep() bool {
	pod := w.latest()
	return pod != nil && podsleep.Enabled(pod.Annotations)
}

// syncSleep runs at the end of a sync, even of one that failed, and returns the delay before the next sync.
func (w *worker) syncSleep(ctx context.Context, pod *corev1.Pod) (again time.Duration, err error) {
	if !w.sleeper.Active() && !podsleep.Enabled(pod.Annotations) {
		return 0, nil
	}
	if ctx.Err() != nil || w.failure != nil || podstate.Terminal(pod) || !w.state.Sandbox.Ready {
		return 0, nil
	}
	if pod, err = w.m.ledger.Allocated(pod); err != nil {
		return 0, err
	}
	if w.sleeper.Phase() == plan.Awake {
		return w.watchIdleness(ctx, pod)
	}
	if w.sleeper.Adopt(w.state.Sandbox.NetNS) {
		w.containers.cacheEnvironments(ctx, w.observe(pod))
	}
	if w.sleeper.Phase() == plan.Asleep {
		return 0, w.stopForSleep(ctx, pod)
	}
	return w.finishWake(ctx, pod)
}

// watchIdleness stops the containers of an awake pod once it has been idle for long enough.
func (w *worker) watchIdleness(ctx context.Context, pod *corev1.Pod) (again time.Duration, err error) {
	if pod.DeletionTimestamp != nil {
		return 0, nil
	}
	again, err = w.sleeper.WatchIdleness(w.observe(pod))
	if w.sleeper.Phase() != plan.Asleep {
		return again, err
	}
	w.probes.stop()
	w.publish(pod)
	return again, w.stopForSleep(ctx, pod)
}

// stopForSleep stops what still runs. A connection that arrives meanwhile is held, and wakes the pod afterwards.
func (w *worker) stopForSleep(ctx context.Context, pod *corev1.Pod) error {
	if w.state.Running() {
		stopErr := w.stopAll(ctx, pod, podspec.GracePeriod(pod))
		w.lifecycle.GraceBegan = time.Time{}
		if err := errors.Join(stopErr, w.state.Refresh(ctx)); err != nil {
			return err
		}
	}
	if w.observe(pod).WakeCause() != "" {
		w.poke()
	}
	return nil
}

// retryWake lets the containers that exited during the wake start again.
func (w *worker) retryWake(pod *corev1.Pod, exited []runtime.Container) error {
	for _, c := range exited {
		if err := w.sleeper.RetryWake(pod, c); err != nil {
			return err
		}
		delete(w.containers.waits, c.Name)
		w.poke()
	}
	return nil
}

// finishWake releases the held connections once the pod can accept them, or has failed to wake. From then on,
// the pod's status is that of its containers.
func (w *worker) finishWake(ctx context.Context, pod *corev1.Pod) (again time.Duration, err error) {
	listening := w.observe(pod).ContainersReady() && w.sleeper.AwaitListening(ctx)
	if listening {
		err = w.state.Refresh(ctx) // A container may have exited meanwhile.
	}
	err = errors.Join(err, w.retryWake(pod, w.observe(pod).FailedResumes()))
	if err != nil {
		return 0, err
	}
	again, problem := w.observe(pod).WakeResult(listening)
	if again > 0 {
		return again, nil
	}
	err = w.sleeper.EndWake(pod, problem)
	w.publish(pod)
	w.poke()
	return 0, errors.Join(err, w.sleeper.RecordWakeOver())
}
