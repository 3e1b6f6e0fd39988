// Package core implements the scheduling algorithm: filters, scores and preemption. It is pure and
// deterministic, and uses no client, clock or goroutine.
package core

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/component-helpers/resource"
)

// Kubernetes' defaults for scoring containers without requests, so that such pods are spread too.
const (
	defaultMilliCPU = 100
	defaultMemory   = 200 << 20
	// defaultPods is the pod limit of a node that reports none.
	defaultPods = 110
)

// Resources is an amount of each resource.
type Resources struct {
	MilliCPU, Memory, Ephemeral, Pods int64
	// Extended resources by name; nil when there are none.
	Extended map[corev1.ResourceName]int64
}

func resourcesOf(list corev1.ResourceList) Resources {
	var r Resources
	for name, q := range list {
		switch name {
		case corev1.ResourceCPU:
			r.MilliCPU = q.MilliValue()
		case corev1.ResourceMemory:
			r.Memory = q.Value()
		case corev1.ResourceEphemeralStorage:
			r.Ephemeral = q.Value()
		case corev1.ResourcePods:
			r.Pods = q.Value()
		default:
			if r.Extended == nil {
				r.Extended = map[corev1.ResourceName]int64{}
			}
			r.Extended[name] = q.Value()
		}
	}
	return r
}

// add adds o, sign times.
func (r *Resources) add(o Resources, sign int64) {
	r.MilliCPU += sign * o.MilliCPU
	r.Memory += sign * o.Memory
	r.Ephemeral += sign * o.Ephemeral
	r.Pods += sign * o.Pods
	for name, v := range o.Extended {
		if r.Extended == nil {
			r.Extended = map[corev1.ResourceName]int64{}
		}
		r.Extended[name] += sign * v
	}
}

func (r Resources) equal(o Resources) bool {
	return r.MilliCPU == o.MilliCPU && r.Memory == o.Memory && r.Ephemeral == o.Ephemeral && r.Pods == o.Pods && maps.Equal(r.Extended, o.Extended)
}

// within reports whether no resource exceeds its amount in o.
func (r Resources) within(o Resources) bool {
	for name, v := range r.Extended {
		if v > o.Extended[name] {
			return false
		}
	}
	return r.MilliCPU <= o.MilliCPU && r.Memory <= o.Memory && r.Ephemeral <= o.Ephemeral && r.Pods <= o.Pods
}

// requestsOf returns the pod's requests for filtering and for scoring. During a resize, the maximum of the
// desired, allocated and actual requests applies.
func requestsOf(pod *corev1.Pod) (requests, counted Resources) {
	if requests, counted, ok := summedRequests(pod); ok {
		return requests, counted
	}
	return effectiveRequests(pod)
}

// summedRequests is requestsOf for the usual pod, which requests the sum of its containers' CPU and memory. It
// returns false for other pods. Kubernetes' helper allocates up to twenty maps, for each update of each pod.
func summedRequests(pod *corev1.Pod) (requests, counted Resources, ok bool) {
	if len(pod.Spec.InitContainers)+len(pod.Spec.Overhead) > 0 || pod.Spec.Resources != nil || resizing(pod) {
		return requests, counted, false
	}
	var cpu, memory apiresource.Quantity
	for i := range pod.Spec.Containers {
		counted.MilliCPU, counted.Memory = counted.MilliCPU+defaultMilliCPU, counted.Memory+defaultMemory
		for name, amount := range pod.Spec.Containers[i].Resources.Requests {
			switch name {
			case corev1.ResourceCPU:
				cpu.Add(amount)
				counted.MilliCPU -= defaultMilliCPU
			case corev1.ResourceMemory:
				memory.Add(amount)
				counted.Memory -= defaultMemory
			default:
				return requests, counted, false
			}
		}
	}
	requests = Resources{MilliCPU: cpu.MilliValue(), Memory: memory.Value(), Pods: 1}
	return requests, Resources{MilliCPU: counted.MilliCPU + requests.MilliCPU, Memory: counted.Memory + requests.Memory}, true
}

// resizing reports whether the status of a container may have other requests than its spec.
func resizing(pod *corev1.Pod) bool {
	for i := range pod.Status.ContainerStatuses {
		status := &pod.Status.ContainerStatuses[i]
		at := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == status.Name })
		differs := func(list corev1.ResourceList) bool {
			return list != nil && !maps.EqualFunc(list, pod.Spec.Containers[at].Resources.Requests, apiresource.Quantity.Equal)
		}
		if at < 0 || differs(status.AllocatedResources) || (status.Resources != nil && differs(status.Resources.Requests)) {
			return true
		}
	}
	return resource.IsPodResizeInfeasible(pod)
}

// effectiveRequests is requestsOf for any pod.
func effectiveRequests(pod *corev1.Pod) (requests, counted Resources) {
	runs := len(pod.Status.ContainerStatuses) > 0 || len(pod.Status.InitContainerStatuses) > 0
	options := resource.PodResourcesOptions{UseStatusResources: runs, InPlacePodLevelResourcesVerticalScalingEnabled: pod.Spec.Resources != nil}
	requests = resourcesOf(resource.PodRequests(pod, options))
	requests.Pods = 1
	options.NonMissingContainerRequests = corev1.ResourceList{}
	for name, amount := range map[corev1.ResourceName]*apiresource.Quantity{
		corev1.ResourceCPU:    apiresource.NewMilliQuantity(defaultMilliCPU, apiresource.DecimalSI),
		corev1.ResourceMemory: apiresource.NewQuantity(defaultMemory, apiresource.BinarySI),
	} {
		if omitsRequest(pod, name) {
			options.NonMissingContainerRequests[name] = *amount
		}
	}
	counted = requests
	if len(options.NonMissingContainerRequests) > 0 {
		counted = resourcesOf(resource.PodRequests(pod, options))
	}
	return requests, Resources{MilliCPU: counted.MilliCPU, Memory: counted.Memory}
}

// omitsRequest reports whether any container has no request for a resource. A request of 0 is one.
func omitsRequest(pod *corev1.Pod, name corev1.ResourceName) bool {
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			if _, ok := list[i].Resources.Requests[name]; !ok {
				return true
			}
		}
	}
	return false
}
