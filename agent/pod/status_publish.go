package pod

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podstate"
)

func (w *worker) observation(pod *corev1.Pod) observation {
	return observation{
		pod: pod, state: &w.state.State,
		waits: w.waits, initialized: w.initialized, runtimeName: w.cfg.RuntimeName, devices: w.cfg.Devices,
		probed: w.probed, stopped: w.stopped, failure: w.failure, resizing: w.resizing,
		message: func(c *corev1.Container, r runtime.Container) string { return w.terminationMessage(pod, c, r) },
		now:     time.Now(),
	}
}

// publish writes the pod's status if it changed. The new status is based on the last one written, which may
// be newer than the cached pod's.
func (w *worker) publish(pod *corev1.Pod) {
	o := w.observation(pod)
	o.sleep = w.sleepStatus(pod)
	last, written := w.status.last()
	if written {
		o.pod = pod.DeepCopy()
		o.pod.Status = mergeForeign(last, pod.Status)
	}
	status := o.status()
	if w.resizing.recalled { // Until then, pod may have resources that were never allocated.
		w.resizing.resources(pod, &status)
	}
	if o.pod.Status.Phase == corev1.PodPending && status.Phase == corev1.PodRunning {
		w.cfg.Metrics.start(time.Since(w.since))
	}
	w.m.ledger.Report(w.UID, &status)
	if podstate.MarkedLost(pod) && (!written || w.cfg.NodeReady == nil || w.cfg.NodeReady()) {
		if ready := condition(&status, corev1.PodReady); ready != nil && ready.Status != corev1.ConditionTrue {
			ready.LastTransitionTime = runstate.Stamp(o.now) // The node's absence does not count against a rollout's ready timeout.
		}
		w.status.rewrite(pod, status)
		return
	}
	w.status.write(pod, status)
}

// current returns pod with the latest metadata and status. Termination is slow, and its status updates must
// not revert what others have written meanwhile.
func (w *worker) current(pod *corev1.Pod) *corev1.Pod {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := *w.spec
	now.Spec = pod.Spec
	return &now
}
