// Package resize applies the in-place resizes of one pod, and reports their progress in conditions and events.
package resize

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/musterhq/muster/agent/pod/allocation"
	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podstate"
)

// Resizer resizes one pod. It is not safe for concurrent use.
type Resizer struct {
	runstate.Scope
	Runtime interface {
		runtime.Sandboxes
		runtime.Containers
	}
	Ledger *allocation.Ledger

	// pending and progress are the conditions PodResizePending and PodResizeInProgress. Both are set if a second resize
	// waits while the first is in progress.
	pending, progress *corev1.PodCondition
	// recalled is true once the conditions of a previous agent were read from the status.
	recalled bool
}

// pendingReasons has the condition and event reasons of a pending resize.
var pendingReasons = map[allocation.State]struct{ reason, event string }{
	allocation.Deferred:   {corev1.PodReasonDeferred, "ResizeDeferred"},
	allocation.Infeasible: {corev1.PodReasonInfeasible, "ResizeInfeasible"},
}

// Allocate requests the resources in the pod's spec, and returns the pod with its allocated resources.
func (r *Resizer) Allocate(pod *corev1.Pod) (*corev1.Pod, error) {
	if !r.recalled {
		r.recalled = true
		r.pending = podstate.Condition(pod, corev1.PodResizePending).DeepCopy()
		r.progress = podstate.Condition(pod, corev1.PodResizeInProgress).DeepCopy()
	}
	v, err := r.Ledger.Resize(pod)
	if err != nil {
		return nil, err
	}
	switch v.State {
	case allocation.Undecided:
	case allocation.Unchanged:
		r.pending = nil
	case allocation.Granted:
		r.pending = nil
		r.progress = condition(corev1.PodResizeInProgress, nil, "", "", pod.Generation)
		r.Event(pod, corev1.EventTypeNormal, "ResizeStarted", "Pod resize started: %s", summary(pod, pod.Generation, ""))
	default:
		held := pendingReasons[v.State]
		if r.hold(held.reason, v.Message, pod.Generation) {
			r.Event(pod, corev1.EventTypeWarning, held.event, "Pod resize %s: %s", held.reason, summary(pod, pod.Generation, v.Message))
		}
	}
	return r.Ledger.Allocated(pod)
}

// resizeRetry is the retry interval for a failed resize.
const resizeRetry = 10 * time.Second

// Apply resizes the pod's cgroup, whose limits are current, and the listed containers. An error goes into the
// PodResizeInProgress condition, and again is the delay before the retry.
func (r *Resizer) Apply(ctx context.Context, pod *corev1.Pod, current runtime.Resources, list []plan.Resize) (again time.Duration) {
	err := r.resizeInPlace(ctx, pod, current, list)
	if err == nil || ctx.Err() != nil {
		return 0
	}
	if r.fail(err.Error(), pod.Generation) {
		generation := r.progress.ObservedGeneration
		r.Event(pod, corev1.EventTypeWarning, "ResizeError", "Pod resize error: %s", summary(pod, generation, err.Error()))
	}
	return resizeRetry
}

// resizeInPlace keeps the pod's limits above its containers' at every step: the pod's cgroup grows first and
// shrinks last.
func (r *Resizer) resizeInPlace(ctx context.Context, pod *corev1.Pod, current runtime.Resources, list []plan.Resize) error {
	then := resources.OfPod(pod)
	now := cmp.Or(current, then)
	if err := r.checkMemoryUsage(ctx, list, now.MemoryBytes, then.MemoryBytes); err != nil {
		return err
	}
	wide := maxResources(now, then)
	if wide != current {
		if err := r.Runtime.ResizeSandbox(ctx, r.UID, wide); err != nil {
			return err
		}
	}
	for _, c := range list {
		requirements := resources.RequirementsOf(pod, c.Container).Encode()
		if err := r.Runtime.Resize(ctx, r.UID, c.ID, resources.OfContainer(pod, c.Container), requirements); err != nil {
			return err
		}
	}
	if then == wide {
		return nil
	}
	return r.Runtime.ResizeSandbox(ctx, r.UID, then)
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
	}
}

// checkMemoryUsage rejects limits below the current usage, which would cause an OOM kill. The messages are
// kubelet's.
func (r *Resizer) checkMemoryUsage(ctx context.Context, list []plan.Resize, now, then int64) error {
	shrinks := func(from, to int64) bool { return to > 0 && (from == 0 || to < from) }
	containerShrinks := func(c plan.Resize) bool { return shrinks(c.From.MemoryLimit, c.To.MemoryLimit) }
	if !shrinks(now, then) && !slices.ContainsFunc(list, containerShrinks) {
		return nil
	}
	whole, each, err := r.Runtime.Usage(ctx, r.UID)
	if err != nil {
		return err
	}
	var errs []error
	if shrinks(now, then) && whole.Memory >= then {
		errs = append(errs, fmt.Errorf("attempting to set pod memory limit (%d) below current usage (%d)", then, whole.Memory))
	}
	for _, c := range list {
		if used := each[c.ID].Memory; containerShrinks(c) && used >= c.To.MemoryLimit {
			errs = append(errs, fmt.Errorf("attempting to set container %q memory limit (%d) below current usage (%d)",
				c.Container.Name, c.To.MemoryLimit, used))
		}
	}
	if len(errs) == 0 {
		return nil
	}
	return fmt.Errorf("cannot decrease memory limits: %w", utilerrors.NewAggregate(errs))
}
