package pod

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/runtime"
)

// resizeRetry is the retry interval for a failed resize.
const resizeRetry = 10 * time.Second

// resizes reports whether a plan changes the limits of the pod or of a container.
func (w *worker) resizes(pod *corev1.Pod, p plan) bool {
	return p.resizes() || w.sandboxResizes(pod)
}

// sandboxResizes reports whether the limits of the pod's cgroup change. They are unknown for a sandbox that
// an older agent created.
func (w *worker) sandboxResizes(pod *corev1.Pod) bool {
	now := w.state.Sandbox.Resources
	return w.state.Found && w.state.Sandbox.Ready && now != (runtime.Resources{}) && now != resources.OfPod(pod)
}

// actuate applies the resizes that need no restart. An error goes into the PodResizeInProgress condition, and
// again is the delay before the retry.
func (w *worker) actuate(ctx context.Context, pod *corev1.Pod, list []resize) (again time.Duration) {
	if len(list) == 0 && !w.sandboxResizes(pod) {
		return 0
	}
	err := w.resizeInPlace(ctx, pod, list)
	if err == nil || ctx.Err() != nil {
		return 0
	}
	if w.resizing.fail(err.Error(), pod.Generation) {
		generation := w.resizing.progress.ObservedGeneration
		w.Event(pod, corev1.EventTypeWarning, "ResizeError", "Pod resize error: %s", summary(pod, generation, err.Error()))
	}
	return resizeRetry
}

// resizeInPlace keeps the pod's limits above its containers' at every step: the pod's cgroup grows first and
// shrinks last.
func (w *worker) resizeInPlace(ctx context.Context, pod *corev1.Pod, list []resize) error {
	now, then := w.state.Sandbox.Resources, resources.OfPod(pod)
	if now == (runtime.Resources{}) {
		now = then
	}
	if err := w.checkMemoryUsage(ctx, list, now.MemoryBytes, then.MemoryBytes); err != nil {
		return err
	}
	wide := maxResources(now, then)
	if wide != w.state.Sandbox.Resources {
		if err := w.cfg.Runtime.ResizeSandbox(ctx, w.UID, wide); err != nil {
			return err
		}
	}
	for _, r := range list {
		if err := w.cfg.Runtime.Resize(ctx, w.UID, r.id, resources.OfContainer(pod, r.container), resources.RequirementsOf(pod, r.container).Encode()); err != nil {
			return err
		}
	}
	if then == wide {
		return nil
	}
	return w.cfg.Runtime.ResizeSandbox(ctx, w.UID, then)
}

// maxResources returns the larger of each limit, where zero is unlimited.
func maxResources(a, b runtime.Resources) runtime.Resources {
	limit := func(x, y int64) int64 {
		if x == 0 || y == 0 {
			return 0
		}
		return max(x, y)
	}
	return runtime.Resources{
		CPUShares:  max(a.CPUShares, b.CPUShares),
		CPUQuotaUS: limit(a.CPUQuotaUS, b.CPUQuotaUS), MemoryBytes: limit(a.MemoryBytes, b.MemoryBytes),
		PidsLimit: limit(a.PidsLimit, b.PidsLimit),
	}
}

// checkMemoryUsage rejects limits below the current usage, which would cause an OOM kill. The messages are
// kubelet's.
func (w *worker) checkMemoryUsage(ctx context.Context, list []resize, now, then int64) error {
	shrinks := func(from, to int64) bool { return to > 0 && (from == 0 || to < from) }
	any := shrinks(now, then)
	for _, r := range list {
		any = any || shrinks(r.from.MemoryLimit, r.to.MemoryLimit)
	}
	if !any {
		return nil
	}
	whole, each, err := w.cfg.Runtime.Usage(ctx, w.UID)
	if err != nil {
		return err
	}
	var errs []error
	if shrinks(now, then) && whole.Memory >= then {
		errs = append(errs, fmt.Errorf("attempting to set pod memory limit (%d) below current usage (%d)", then, whole.Memory))
	}
	for _, r := range list {
		if used := each[r.id].Memory; shrinks(r.from.MemoryLimit, r.to.MemoryLimit) && used >= r.to.MemoryLimit {
			errs = append(errs, fmt.Errorf("attempting to set container %q memory limit (%d) below current usage (%d)", r.container.Name, r.to.MemoryLimit, used))
		}
	}
	if len(errs) == 0 {
		return nil
	}
	return fmt.Errorf("cannot decrease memory limits: %w", utilerrors.NewAggregate(errs))
}
