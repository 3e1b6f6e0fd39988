package pod

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry/podspec"
	"github.com/musterhq/muster/services/apiserver/internal/registry/resourcelist"
)

func defaultPod(obj *corev1.Pod) {
	podspec.DefaultPod(obj)
	s := &obj.Status
	syncAddresses(s)
	roundResources(s.AllocatedResources, s.Resources)
	for _, list := range [][]corev1.ContainerStatus{s.InitContainerStatuses, s.ContainerStatuses, s.EphemeralContainerStatuses} {
		for i := range list {
			roundResources(list[i].AllocatedResources, list[i].Resources)
		}
	}
}

func roundResources(allocated corev1.ResourceList, actual *corev1.ResourceRequirements) {
	resourcelist.Round(allocated)
	if actual != nil {
		resourcelist.Round(actual.Limits)
		resourcelist.Round(actual.Requests)
	}
}

// syncAddresses keeps podIP and podIPs in agreement; podIP wins.
func syncAddresses(s *corev1.PodStatus) {
	switch {
	case s.PodIP == "" && len(s.PodIPs) > 0:
		s.PodIP = s.PodIPs[0].IP
	case s.PodIP != "" && (len(s.PodIPs) == 0 || s.PodIPs[0].IP != s.PodIP):
		s.PodIPs = []corev1.PodIP{{IP: s.PodIP}}
	}
}
