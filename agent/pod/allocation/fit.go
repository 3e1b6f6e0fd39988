package allocation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/resource"
)

// Recorded reports whether the pod's allocation is on disk, which means that the pod was admitted.
func (l *Ledger) Recorded(podUID string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	a, ok := l.accounts[podUID]
	return ok && a.saved
}

// Shortage returns the first resource of which a new pod does not fit next to the other pods, with
// kubelet's message. The name is empty if the pod fits. extended has the node's extended
// resources. An extended resource that the node does not list is not checked.
func (l *Ledger) Shortage(pod *corev1.Pod, others []*corev1.Pod, extended corev1.ResourceList) (name corev1.ResourceName, message string) {
	requests := resource.PodRequests(pod, resource.PodResourcesOptions{})
	names := []corev1.ResourceName{corev1.ResourcePods, corev1.ResourceCPU, corev1.ResourceMemory}
	for _, name := range slices.Sorted(maps.Keys(requests)) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, name := range names {
		requested := int64(1)
		if name != corev1.ResourcePods {
			requested = valueOf(requests, name)
		}
		list := l.cfg.Allocatable
		if strings.Contains(string(name), "/") {
			list = extended
		}
		if _, listed := list[name]; requested == 0 || (!listed && !strings.HasPrefix(string(name), corev1.ResourceHugePagesPrefix)) {
			continue
		}
		if used, all := l.used(name, others), valueOf(list, name); requested > all-used {
			return name, insufficient(name, requested, used, all)
		}
	}
	return "", ""
}

func insufficient(name corev1.ResourceName, requested, used, all int64) string {
	return fmt.Sprintf("Node didn't have enough resource: %s, requested: %d, used: %d, capacity: %d", name, requested, used, all)
}

// used sums a resource over pods. CPU and memory count as allocated, because a deferred resize takes nothing.
// No pod counts for more than it does in the scheduler, which may see a resize first.
func (l *Ledger) used(name corev1.ResourceName, pods []*corev1.Pod) (sum int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	scheduled := func(pod *corev1.Pod) int64 {
		return valueOf(occupied(pod), name)
	}
	for _, pod := range pods {
		switch a, ok := l.accounts[string(pod.UID)]; {
		case !ok:
		case name == corev1.ResourcePods:
			sum++
		case name == corev1.ResourceCPU:
			sum += min(a.charged.cpu, scheduled(pod))
		case name == corev1.ResourceMemory:
			sum += min(a.charged.memory, scheduled(pod))
		default:
			sum += scheduled(pod)
		}
	}
	return sum
}

// valueOf is in millicores for CPU, and in the resource's own unit otherwise.
func valueOf(list corev1.ResourceList, name corev1.ResourceName) int64 {
	q := list[name]
	if name == corev1.ResourceCPU {
		return q.MilliValue()
	}
	return q.Value()
}
