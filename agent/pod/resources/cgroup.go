// Package resources converts the resources of pods and containers to cgroup settings and OOM scores, as kubelet does.
package resources

import (
	"maps"
	"path"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/musterhq/muster/agent/host/hugepages"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/qos"
	"github.com/musterhq/muster/internal/model/restart"
)

// The bounds that the kernel and kubelet set.
const (
	minShares     = 2
	maxShares     = 1 << 18
	quotaPeriodUS = 100_000
	minQuotaUS    = 1_000
)

// QoSClass returns the QoS class that the pod was given at creation.
func QoSClass(pod *corev1.Pod) corev1.PodQOSClass {
	if pod.Status.QOSClass != "" {
		return pod.Status.QOSClass
	}
	return qos.Class(&pod.Spec)
}

// ParentCgroup returns the parent of the pod's cgroup in kubelet's layout, where node add-ons look for it.
func ParentCgroup(parent string, pod *corev1.Pod) string {
	level := ""
	switch QoSClass(pod) {
	case corev1.PodQOSBurstable:
		level = runtime.Burstable
	case corev1.PodQOSBestEffort:
		level = runtime.BestEffort
	}
	return path.Join(runtime.KubepodsCgroup(parent), level)
}

func shares(milli int64) uint64 { return uint64(min(maxShares, max(minShares, milli*1024/1000))) }

func quota(milli int64) int64 {
	if milli == 0 {
		return 0
	}
	return max(minQuotaUS, milli*quotaPeriodUS/1000)
}

// Limit returns a container's limit, or the pod-level limit if the container has none.
func Limit(pod *corev1.Pod, c *corev1.Container, name corev1.ResourceName) resource.Quantity {
	if limit := c.Resources.Limits[name]; !limit.IsZero() || pod.Spec.Resources == nil {
		return limit
	}
	return pod.Spec.Resources.Limits[name]
}

// OfContainer returns the resources of a container's cgroup.
func OfContainer(pod *corev1.Pod, c *corev1.Container) runtime.Resources {
	cpu, memory := Limit(pod, c, corev1.ResourceCPU), Limit(pod, c, corev1.ResourceMemory)
	request, asked := c.Resources.Requests[corev1.ResourceCPU]
	if !asked {
		request = cpu
	}
	return runtime.Resources{CPUShares: shares(request.MilliValue()), CPUQuotaUS: quota(cpu.MilliValue()), MemoryBytes: memory.Value()}
}

// HugePages returns a container's huge page limits, which default to the pod-level limits.
func HugePages(pod *corev1.Pod, c *corev1.Container) hugepages.Amounts {
	out := hugepages.Amounts{}
	if pod.Spec.Resources != nil {
		out = hugepages.Of(pod.Spec.Resources.Limits)
	}
	maps.Copy(out, hugepages.Of(c.Resources.Limits))
	return out
}

// OfPod returns the resources of the pod's cgroup. It has a limit if the pod has a pod-level limit, or
// every container has a limit.
func OfPod(pod *corev1.Pod) runtime.Resources {
	cpuLimited, memoryLimited := true, true
	requests := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})
	limits := resourcehelper.PodLimits(pod, resourcehelper.PodResourcesOptions{})
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			cpuLimited = cpuLimited && !list[i].Resources.Limits.Cpu().IsZero()
			memoryLimited = memoryLimited && !list[i].Resources.Limits.Memory().IsZero()
		}
	}
	if own := pod.Spec.Resources; own != nil {
		cpuLimited = cpuLimited || !own.Limits.Cpu().IsZero()
		memoryLimited = memoryLimited || !own.Limits.Memory().IsZero()
	}
	r := runtime.Resources{CPUShares: shares(requests.Cpu().MilliValue())}
	if cpuLimited {
		r.CPUQuotaUS = quota(limits.Cpu().MilliValue())
	}
	if memoryLimited {
		r.MemoryBytes = limits.Memory().Value()
	}
	return r
}

// OOMScoreAdj follows kubelet: containers with larger memory requests are killed later, a sidecar not before
// the regular containers, and node-critical pods last.
func OOMScoreAdj(pod *corev1.Pod, c *corev1.Container, capacity int64) int {
	if podspec.Critical(pod) && pod.Spec.PriorityClassName == "system-node-critical" {
		return -997
	}
	switch QoSClass(pod) {
	case corev1.PodQOSGuaranteed:
		return -997
	case corev1.PodQOSBestEffort:
		return 1000
	}
	if capacity <= 0 {
		return 999
	}
	request := c.Resources.Requests.Memory().Value()
	if restart.Sidecar(c) {
		request = max(request, leastMemory(pod.Spec.Containers))
	}
	adj := 1000 - 1000*(request+shareOfMemory(pod))/capacity
	return int(min(999, max(3, adj)))
}

// leastMemory returns the smallest memory request of the containers.
func leastMemory(list []corev1.Container) int64 {
	least := list[0].Resources.Requests.Memory().Value()
	for i := range list {
		least = min(least, list[i].Resources.Requests.Memory().Value())
	}
	return least
}

// shareOfMemory divides the part of the pod-level memory request that exceeds the containers' requests among
// the containers.
func shareOfMemory(pod *corev1.Pod) int64 {
	if pod.Spec.Resources == nil || pod.Spec.Resources.Requests.Memory().IsZero() {
		return 0
	}
	together := resourcehelper.AggregateContainerRequests(pod, resourcehelper.PodResourcesOptions{})
	excess := pod.Spec.Resources.Requests.Memory().Value() - together.Memory().Value()
	return excess / int64(len(pod.Spec.Containers)+len(pod.Spec.InitContainers))
}
