package quota

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

type resourceQuantity = resource.Quantity

// evaluators compute usage other than object counts, by resource.
var evaluators = map[string]func(runtime.Object) corev1.ResourceList{
	"pods":                   func(obj runtime.Object) corev1.ResourceList { return podUsage(obj.(*corev1.Pod)) },
	"services":               func(obj runtime.Object) corev1.ResourceList { return serviceUsage(obj.(*corev1.Service)) },
	"persistentvolumeclaims": func(obj runtime.Object) corev1.ResourceList { return claimUsage(obj.(*corev1.PersistentVolumeClaim)) },
	resourceClaims:           func(obj runtime.Object) corev1.ResourceList { return deviceUsage(obj.(*resourcev1.ResourceClaim)) },
}

// legacyCounted are the resources whose object counts also have names without "count/".
var legacyCounted = []string{
	"services", "persistentvolumeclaims", "configmaps", "secrets", "replicationcontrollers", "resourcequotas",
}

// The affixes of object count and per-class storage names.
const (
	countPrefix   = "count/"
	storageSuffix = ".storageclass.storage.k8s.io/"
)

// Usage returns an object's total usage.
func Usage(resource string, obj runtime.Object) corev1.ResourceList {
	used := numbers(resource, 1)
	if evaluate := evaluators[resource]; evaluate != nil {
		maps.Copy(used, evaluate(obj))
	}
	return used
}

// numbers returns the object count usage of n objects.
func numbers(of string, n int64) corev1.ResourceList {
	used := corev1.ResourceList{corev1.ResourceName(countPrefix + of): *resource.NewQuantity(n, resource.DecimalSI)}
	if slices.Contains(legacyCounted, of) {
		used[corev1.ResourceName(of)] = *resource.NewQuantity(n, resource.DecimalSI)
	}
	return used
}

// counted returns the sorted resources whose objects count against the limits.
func counted(hard corev1.ResourceList) []string {
	var of []string
	for name := range hard {
		of = append(of, countedFor(string(name)))
		if limitsExtended(name) {
			of = append(of, resourceClaims)
		}
	}
	slices.Sort(of)
	return slices.Compact(of)
}

func countedFor(name string) string {
	of, number := strings.CutPrefix(name, countPrefix)
	switch {
	case number, slices.Contains(legacyCounted, name):
		return of
	case strings.HasPrefix(name, "services."):
		return "services"
	case name == string(corev1.ResourceRequestsStorage), strings.Contains(name, storageSuffix):
		return "persistentvolumeclaims"
	case strings.HasSuffix(name, corev1.ResourceClaimsPerClass):
		return resourceClaims
	}
	return "pods"
}

// podUsage counts a pod's requests and limits until it terminates. During a resize, it counts the allocated
// or actual resources if they are higher.
func podUsage(pod *corev1.Pod) corev1.ResourceList {
	if podstate.Terminal(pod) || abandoned(pod) {
		return nil
	}
	options := resourcehelper.PodResourcesOptions{UseStatusResources: resizing(pod)}
	requests := resourcehelper.PodRequests(pod, options)
	maps.DeleteFunc(requests, func(name corev1.ResourceName, _ resourceQuantity) bool { return extended(name) && claimed(pod, name) })
	return computeUsage(requests, resourcehelper.PodLimits(pod, options))
}

// resizing reports whether the pod's allocated or actual resources differ from its spec.
func resizing(pod *corev1.Pod) bool {
	return otherSizes(pod.Spec.Containers, pod.Status.ContainerStatuses) || otherSizes(pod.Spec.InitContainers, pod.Status.InitContainerStatuses)
}

func otherSizes(list []corev1.Container, statuses []corev1.ContainerStatus) bool {
	for i := range list {
		for j := range statuses {
			if statuses[j].Name == list[i].Name && otherSize(&list[i].Resources, &statuses[j]) {
				return true
			}
		}
	}
	return false
}

func otherSize(asked *corev1.ResourceRequirements, s *corev1.ContainerStatus) bool {
	return (s.AllocatedResources != nil && !sameList(s.AllocatedResources, asked.Requests)) ||
		(s.Resources != nil && !(sameList(s.Resources.Requests, asked.Requests) && sameList(s.Resources.Limits, asked.Limits)))
}

func sameList(a, b corev1.ResourceList) bool {
	return maps.EqualFunc(a, b, func(x, y resource.Quantity) bool { return x.Cmp(y) == 0 })
}

// abandoned reports whether the pod is being deleted on an unreachable node, which may never confirm that.
// Such a pod must not block its replacement. Kubernetes instead stops counting a pod after its grace period.
func abandoned(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp != nil && podstate.MarkedLost(pod)
}

// plain are the resources that are also counted without the "requests." prefix.
var plain = []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory, corev1.ResourceEphemeralStorage}

func computeUsage(requests, limits corev1.ResourceList) corev1.ResourceList {
	used := corev1.ResourceList{corev1.ResourcePods: *resource.NewQuantity(1, resource.DecimalSI)}
	for name, value := range requests {
		switch {
		case slices.Contains(plain, name), strings.HasPrefix(string(name), corev1.ResourceHugePagesPrefix):
			used[name] = value
			used[corev1.DefaultResourceRequestsPrefix+name] = value
		case extended(name):
			used[corev1.DefaultResourceRequestsPrefix+name] = value
		}
	}
	for name, value := range limits {
		if slices.Contains(plain, name) {
			used["limits."+name] = value
		}
	}
	return used
}

// extended reports whether the name is an extended resource, including the implicit one of a DeviceClass.
func extended(name corev1.ResourceName) bool {
	s := string(name)
	return strings.HasPrefix(s, resourcev1.ResourceDeviceClassPrefix) ||
		(strings.Contains(s, "/") && !strings.Contains(s, "kubernetes.io/") && !strings.HasPrefix(s, corev1.DefaultResourceRequestsPrefix))
}

// serviceUsage counts a Service's node ports and load balancers.
func serviceUsage(service *corev1.Service) corev1.ResourceList {
	var ports, balancers int64
	switch service.Spec.Type {
	case corev1.ServiceTypeNodePort:
		ports = int64(len(service.Spec.Ports))
	case corev1.ServiceTypeLoadBalancer:
		balancers = 1
		for _, p := range service.Spec.Ports {
			if p.NodePort != 0 || ptr.Deref(service.Spec.AllocateLoadBalancerNodePorts, true) {
				ports++
			}
		}
	}
	return corev1.ResourceList{
		corev1.ResourceServicesNodePorts:     *resource.NewQuantity(ports, resource.DecimalSI),
		corev1.ResourceServicesLoadBalancers: *resource.NewQuantity(balancers, resource.DecimalSI),
	}
}

// claimUsage counts a PVC's storage, in total and for its StorageClass.
func claimUsage(claim *corev1.PersistentVolumeClaim) corev1.ResourceList {
	used := corev1.ResourceList{}
	class := volumebinding.ClaimClass(claim)
	set := func(name corev1.ResourceName, value resource.Quantity) {
		used[name] = value
		if class != "" {
			used[corev1.ResourceName(class+storageSuffix)+name] = value
		}
	}
	set(corev1.ResourcePersistentVolumeClaims, *resource.NewQuantity(1, resource.DecimalSI))
	storage, ok := claim.Spec.Resources.Requests[corev1.ResourceStorage]
	if !ok {
		return used
	}
	if allocated, ok := claim.Status.AllocatedResources[corev1.ResourceStorage]; ok && allocated.Cmp(storage) > 0 {
		storage = allocated
	}
	storage = storage.DeepCopy()
	storage.RoundUp(0)
	set(corev1.ResourceRequestsStorage, storage)
	return used
}
