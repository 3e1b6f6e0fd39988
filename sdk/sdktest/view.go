package sdktest

import (
	corev1 "k8s.io/api/core/v1"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
)

// view projects an object to the fields that a watch returns.
type view func(sdk.Object) sdk.Object

// viewOf returns the view that a watch requests. Unlike a real server, it returns whole Nodes even with peers_of.
func viewOf(r *apiv1.WatchRequest) view {
	if r.GetNetworkOnly() {
		return forNetwork
	}
	return func(obj sdk.Object) sdk.Object {
		if r.GetOmitManagedFields() && len(obj.GetManagedFields()) > 0 {
			obj = obj.DeepCopyObject().(sdk.Object)
			obj.SetManagedFields(nil)
		}
		return asRequested(obj, r.GetMetadataOnly())
	}
}

// forNetwork keeps the pod fields that network policies use. Unlike a real server, the fake also sends
// events for changes to other fields.
func forNetwork(obj sdk.Object) sdk.Object {
	pod, ok := obj.(*corev1.Pod)
	if !ok {
		return obj
	}
	ports := func(containers []corev1.Container) []corev1.Container {
		var out []corev1.Container
		for _, c := range containers {
			out = append(out, corev1.Container{Ports: c.Ports, RestartPolicy: c.RestartPolicy})
		}
		return out
	}
	return &corev1.Pod{
		Name: pod.Name, Namespace: pod.Namespace, UID: pod.UID, ResourceVersion: pod.ResourceVersion,
		CreationTimestamp: pod.CreationTimestamp, Labels: pod.Labels,
		Spec:   corev1.PodSpec{HostNetwork: pod.Spec.HostNetwork, Containers: ports(pod.Spec.Containers), InitContainers: ports(pod.Spec.InitContainers)},
		Status: corev1.PodStatus{Phase: pod.Status.Phase, PodIPs: pod.Status.PodIPs},
	}
}
