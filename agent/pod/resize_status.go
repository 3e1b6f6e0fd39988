package pod

import (
	"encoding/json"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/musterhq/muster/agent/pod/allocation"
	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/pod/runstate"
)

// resizing has a pod's PodResizePending and PodResizeInProgress conditions. Both are set if a second resize
// waits while the first is in progress.
type resizing struct {
	pending, progress *corev1.PodCondition
	// recalled is true once the conditions of a previous agent were read from the status.
	recalled bool
}

func (r *resizing) recall(s *corev1.PodStatus) {
	if r.recalled {
		return
	}
	r.recalled = true
	r.pending, r.progress = condition(s, corev1.PodResizePending).DeepCopy(), condition(s, corev1.PodResizeInProgress).DeepCopy()
}

// hold records why a resize is pending, and returns true if that is new.
func (r *resizing) hold(reason, message string, generation int64) bool {
	before := r.pending
	if before != nil && before.Reason == reason && before.Message == message && before.ObservedGeneration == generation {
		return false
	}
	r.pending = resizeCondition(corev1.PodResizePending, before, reason, message, generation)
	return before == nil || before.Reason != reason || before.ObservedGeneration != generation
}

// fail records why a granted resize has not completed, and returns true if that is new.
func (r *resizing) fail(message string, generation int64) bool {
	before := r.progress
	if before != nil {
		if before.Reason == corev1.PodReasonError && before.Message == message {
			return false
		}
		generation = before.ObservedGeneration
	}
	r.progress = resizeCondition(corev1.PodResizeInProgress, before, corev1.PodReasonError, message, generation)
	return true
}

func resizeCondition(t corev1.PodConditionType, before *corev1.PodCondition, reason, message string, generation int64) *corev1.PodCondition {
	now := runstate.Stamp(time.Now())
	c := &corev1.PodCondition{
		Type: t, Status: corev1.ConditionTrue, Reason: reason, Message: message, ObservedGeneration: generation,
		LastProbeTime: now, LastTransitionTime: now,
	}
	if before != nil && before.Reason == reason {
		c.LastTransitionTime = before.LastTransitionTime
	}
	return c
}

// conditions sets the resize conditions in s. A terminated pod has none.
func (r resizing) conditions(s *corev1.PodStatus) {
	s.Conditions = slices.DeleteFunc(s.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodResizePending || c.Type == corev1.PodResizeInProgress
	})
	for _, c := range []*corev1.PodCondition{r.pending, r.progress} {
		if c != nil && !ended(s.Phase) {
			s.Conditions = append(s.Conditions, *c)
		}
	}
}

// resources sets the pod-level resources in s, for a pod with its allocated resources. The actual resources
// change when a resize has completed.
func (r resizing) resources(pod *corev1.Pod, s *corev1.PodStatus) {
	s.AllocatedResources = resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})
	if r.progress != nil && s.Resources != nil {
		return
	}
	limits, cgroup := resourcehelper.PodLimits(pod, resourcehelper.PodResourcesOptions{}), resources.OfPod(pod)
	if cgroup.CPUQuotaUS == 0 {
		delete(limits, corev1.ResourceCPU)
	}
	if cgroup.MemoryBytes == 0 {
		delete(limits, corev1.ResourceMemory)
	}
	s.Resources = &corev1.ResourceRequirements{Requests: s.AllocatedResources.DeepCopy(), Limits: limits}
}

// pendingReasons has the condition and event reasons of a pending resize.
var pendingReasons = map[allocation.State]struct{ reason, event string }{
	allocation.Deferred:   {corev1.PodReasonDeferred, "ResizeDeferred"},
	allocation.Infeasible: {corev1.PodReasonInfeasible, "ResizeInfeasible"},
}

// allocate requests the resources in the pod's spec, and returns the pod with its allocated resources.
func (w *worker) allocate(pod *corev1.Pod) (*corev1.Pod, error) {
	w.resizing.recall(&pod.Status)
	v, err := w.m.ledger.Resize(pod)
	if err != nil {
		return nil, err
	}
	switch v.State {
	case allocation.Undecided:
	case allocation.Unchanged:
		w.resizing.pending = nil
	case allocation.Granted:
		w.resizing.pending = nil
		w.resizing.progress = resizeCondition(corev1.PodResizeInProgress, nil, "", "", pod.Generation)
		w.Event(pod, corev1.EventTypeNormal, "ResizeStarted", "Pod resize started: %s", summary(pod, pod.Generation, ""))
	default:
		held := pendingReasons[v.State]
		if w.resizing.hold(held.reason, v.Message, pod.Generation) {
			w.Event(pod, corev1.EventTypeWarning, held.event, "Pod resize %s: %s", held.reason, summary(pod, pod.Generation, v.Message))
		}
	}
	return w.m.ledger.Allocated(pod)
}

// reportResizing publishes PodResizeInProgress before the plan is executed.
func (w *worker) reportResizing(pod *corev1.Pod, p plan) {
	if !w.resizes(pod, p) {
		return
	}
	if w.resizing.progress == nil {
		w.resizing.progress = resizeCondition(corev1.PodResizeInProgress, nil, "", "", pod.Generation)
	}
	w.publish(pod)
}

// reportResized clears PodResizeInProgress once nothing is left to resize.
func (w *worker) reportResized(pod *corev1.Pod, next plan) {
	done := w.resizing.progress
	if done == nil || w.resizes(pod, next) {
		return
	}
	w.resizing.progress = nil
	w.Event(pod, corev1.EventTypeNormal, "ResizeCompleted", "Pod resize completed: %s", summary(pod, done.ObservedGeneration, ""))
}

// resizeSummary is the JSON in resize events, in kubelet's format.
type resizeSummary struct {
	InitContainers []containerSummary `json:"initContainers,omitempty"`
	Containers     []containerSummary `json:"containers,omitempty"`
	Generation     int64              `json:"generation"`
	Error          string             `json:"error,omitempty"`
}

type containerSummary struct {
	Name      string                      `json:"name"`
	Resources corev1.ResourceRequirements `json:"resources"`
}

func summary(pod *corev1.Pod, generation int64, problem string) string {
	of := func(list []corev1.Container) []containerSummary {
		var out []containerSummary
		for i := range list {
			out = append(out, containerSummary{list[i].Name, list[i].Resources})
		}
		return out
	}
	b, err := json.Marshal(resizeSummary{of(pod.Spec.InitContainers), of(pod.Spec.Containers), generation, problem})
	if err != nil {
		panic(err) // Quantities always marshal.
	}
	return string(b)
}
