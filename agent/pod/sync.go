package pod

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
)

// syncPod reconciles a pod that is not being deleted, using its allocated resources.
func (w *worker) syncPod(ctx context.Context, pod *corev1.Pod) (again time.Duration, err error) {
	if err := w.removeDeadContainers(ctx, pod); err != nil {
		return 0, err
	}
	if podstate.Terminal(pod) {
		return 0, w.finish(ctx, pod)
	}
	if rejected, err := w.rejected(ctx, pod); err != nil {
		return 0, err
	} else if rejected {
		return 0, w.finish(ctx, pod)
	}
	if pod, err = w.allocate(pod); err != nil {
		return 0, err
	}
	w.beginWake(pod)
	if err := w.retryWake(pod); err != nil {
		return 0, err
	}
	p := w.decide(pod)
	w.initialized = p.initialized
	if p.finished {
		return 0, w.finish(ctx, pod)
	}
	if pod, evicted := w.evicted(pod); evicted || w.pastDeadline(pod) || w.wouldRunTwice(pod) || w.failure != nil {
		return 0, w.finish(ctx, pod)
	}
	if wait, err := w.restartAll(ctx, pod, &p); wait > 0 || err != nil {
		return wait, err
	}
	if w.state.Found && !w.state.Sandbox.Ready && len(w.state.Containers) > 0 {
		if err := w.killSandbox(ctx, pod); err != nil {
			return 0, err
		}
		p = w.decide(pod)
	}
	w.recordBackOffs(pod, p)
	if !w.state.Found {
		w.publish(pod) // Report Pending. The state of an adopted pod is still incomplete here.
	}
	if len(p.start) > 0 {
		if err = w.prepareDevices(ctx, pod); w.failure != nil {
			return 0, w.finish(ctx, pod)
		}
	}
	if err == nil {
		err = w.prepare(ctx, pod, p)
	}
	if err != nil {
		w.publish(pod)
		return 0, err
	}
	if err := w.resumePostStart(ctx, pod); err != nil {
		return 0, err
	}
	w.syncProbes(pod)
	w.reportResizing(pod, p)
	w.restartUnhealthy(pod, &p)
	again, err = w.act(ctx, pod, p)
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	next, reviewErr := w.reportResult(ctx, pod, p)
	if reviewErr != nil {
		return again, errors.Join(err, reviewErr)
	}
	return soonest(again, p.again, next), err
}

// killSandbox stops what still runs in a sandbox that must be recreated, as after a reboot.
func (w *worker) killSandbox(ctx context.Context, pod *corev1.Pod) error {
	w.Event(pod, corev1.EventTypeNormal, "SandboxChanged", "Pod sandbox changed, it will be killed and re-created.")
	if err := w.stopAll(ctx, pod, podspec.GracePeriod(pod)); err != nil {
		return err
	}
	w.lifecycle.GraceBegan = time.Time{}
	return w.state.Refresh(ctx)
}

// pastDeadline reports whether the pod has exceeded its activeDeadlineSeconds, and records
// the event once.
func (w *worker) pastDeadline(pod *corev1.Pod) bool {
	left, limited := remaining(pod, w.startTime(pod), time.Now())
	if !limited || left > 0 {
		return false
	}
	if w.failure == nil {
		w.Event(pod, corev1.EventTypeNormal, deadlineExceeded, deadlineMessage)
		w.failure = &failure{reason: deadlineExceeded, message: deadlineMessage}
	}
	return true
}

// wouldRunTwice fails a pod with restartPolicy Never whose init containers ran in a sandbox that
// is gone. A new sandbox would need them to run again, so kubelet does not create one either.
func (w *worker) wouldRunTwice(pod *corev1.Pod) bool {
	if !runsOnce(&pod.Spec) {
		return false
	}
	latest := w.state.Latest()
	for i := range pod.Spec.InitContainers {
		c := &pod.Spec.InitContainers[i]
		if l := latest[c.Name]; !restart.Sidecar(c) && l.Former && l.State == runtime.Exited {
			w.failure = &failure{reason: "Terminated", disrupts: true,
				message: "The pod's sandbox was lost after an init container had run, and the restartPolicy is Never."}
			return true
		}
	}
	return false
}

// reportResult publishes the result of a plan, and returns the delay before the next sync.
func (w *worker) reportResult(ctx context.Context, pod *corev1.Pod, done plan) (again time.Duration, err error) {
	if err := w.state.Refresh(ctx); err != nil {
		return 0, err
	}
	w.syncProbes(pod)
	next := w.decide(pod)
	w.initialized = next.initialized
	w.reportResized(pod, next)
	w.publish(pod)
	if len(done.start) > 0 || len(done.stop) > 0 {
		// A started container may have exited already, or unblocked the next one.
		if next.finished || len(next.stop) > 0 || (len(next.start) > 0 && !w.allWaiting(next)) {
			w.poke()
		}
	}
	left, limited := remaining(pod, w.startTime(pod), time.Now())
	if limited {
		left = max(left, time.Millisecond)
	}
	return soonest(next.again, w.volumes.Due(pod), left), nil
}

// startTime returns when the node accepted the pod. The last written status may be newer than the cached pod.
func (w *worker) startTime(pod *corev1.Pod) *metav1.Time {
	if last, ok := w.status.last(); ok && last.StartTime != nil {
		return last.StartTime
	}
	return pod.Status.StartTime
}

// allWaiting reports whether every container that the plan starts has just failed to start.
func (w *worker) allWaiting(p plan) bool {
	for _, s := range p.start {
		if _, ok := w.waits[s.container.Name]; !ok {
			return false
		}
	}
	return true
}

func soonest(all ...time.Duration) time.Duration {
	var out time.Duration
	for _, d := range all {
		if d > 0 && (out == 0 || d < out) {
			out = d
		}
	}
	return out
}

func (w *worker) remainingBackoff(c *corev1.Container, since time.Time) (left, delay time.Duration) {
	return w.m.crash.Remaining(w.crashKey(c), since, time.Now())
}

// crashKey includes the image, so that a new image, which may be the fix, is not delayed by the old one's
// backoff.
func (w *worker) crashKey(c *corev1.Container) string {
	return w.UID + "_" + c.Name + "_" + podspec.Hash(c)
}

// rejected reports whether the node rejects the pod, and records the event once.
func (w *worker) rejected(ctx context.Context, pod *corev1.Pod) (rejected bool, err error) {
	if w.failure != nil || w.state.Found {
		return w.failure != nil && w.failure.rejected, nil
	}
	v, err := w.m.admission.Admit(ctx, pod, w.startTime(pod) != nil)
	if err != nil || v.Message == "" {
		return false, err
	}
	w.Event(pod, corev1.EventTypeWarning, v.Reason, "%s", v.Message)
	w.failure = &failure{reason: v.Reason, message: "Pod was rejected: " + v.Message, rejected: true}
	return true, nil
}
