package resize

import (
	"encoding/json"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/musterhq/muster/agent/pod/resources"
	"github.com/musterhq/muster/agent/pod/runstate"
)

// Begin sets PodResizeInProgress, unless it is set.
func (r *Resizer) Begin(pod *corev1.Pod) {
	if r.progress == nil {
		r.progress = condition(corev1.PodResizeInProgress, nil, "", "", pod.Generation)
	}
}

// Complete clears PodResizeInProgress. Call it when nothing is left to resize.
func (r *Resizer) Complete(pod *corev1.Pod) {
	if done := r.progress; done != nil {
		r.progress = nil
		r.Event(pod, corev1.EventTypeNormal, "ResizeCompleted", "Pod resize completed: %s", summary(pod, done.ObservedGeneration, ""))
	}
}

// hold records why a resize is pending, and returns true if that is new.
func (r *Resizer) hold(reason, message string, generation int64) bool {
	before := r.pending
	if before != nil && before.Reason == reason && before.Message == message && before.ObservedGeneration == generation {
		return false
	}
	r.pending = condition(corev1.PodResizePending, before, reason, message, generation)
	return before == nil || before.Reason != reason || before.ObservedGeneration != generation
}

// fail records why a granted resize has not completed, and returns true if that is new.
func (r *Resizer) fail(message string, generation int64) bool {
	before := r.progress
	if before != nil {
		if before.Reason == corev1.PodReasonError && before.Message == message {
			return false
		}
		generation = before.ObservedGeneration
	}
	r.progress = condition(corev1.PodResizeInProgress, before, corev1.PodReasonError, message, generation)
	return true
}

func condition(t corev1.PodConditionType, before *corev1.PodCondition, reason, message string, generation int64) *corev1.PodCondition {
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

// SetConditions sets the resize conditions in s. A terminated pod has none.
func (r *Resizer) SetConditions(s *corev1.PodStatus) {
	s.Conditions = slices.DeleteFunc(s.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodResizePending || c.Type == corev1.PodResizeInProgress
	})
	for _, c := range []*corev1.PodCondition{r.pending, r.progress} {
		if c != nil && s.Phase != corev1.PodSucceeded && s.Phase != corev1.PodFailed {
			s.Conditions = append(s.Conditions, *c)
		}
	}
}

// SetResources sets the pod-level resources in s, for a pod with its allocated resources. The actual resources
// change when a resize has completed.
func (r *Resizer) SetResources(pod *corev1.Pod, s *corev1.PodStatus) {
	if !r.recalled { // Until then, pod may have resources that were never allocated.
		return
	}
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
