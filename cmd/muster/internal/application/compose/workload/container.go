package workload

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
)

// Status returns a container's status, which is empty until the node reports it.
func Status(pod *corev1.Pod, container string) *corev1.ContainerStatus {
	for _, c := range podstate.Containers(pod) {
		if c.Name == container {
			return &c
		}
	}
	return &corev1.ContainerStatus{}
}

// Failure is podstate.FailureOf without the failures of the pod's other services.
func Failure(pod *corev1.Pod, container string) podstate.Failure {
	f := podstate.FailureOf(pod)
	if f.Container == nil || f.Init {
		return f
	}
	return podstate.FailureOfContainer(pod, Status(pod, container))
}

// Health returns the result of a container's health check, or nil if it has none. The pod's condition covers all its
// containers, but a container is ready only while it is healthy.
func Health(pod *corev1.Pod, container string) *corev1.PodCondition {
	health := podstate.Condition(pod, dockercompat.Healthy)
	if health == nil || len(pod.Spec.Containers) == 1 || !Status(pod, container).Ready {
		return health
	}
	return &corev1.PodCondition{Type: dockercompat.Healthy, Status: corev1.ConditionTrue}
}

// Ran reports whether a container that has terminated had started its command.
func Ran(exit *corev1.ContainerStateTerminated) bool {
	return exit != nil && exit.Reason != "StartError"
}

// Container returns an empty container if the pod has none with the name.
func Container(spec *corev1.PodSpec, name string) *corev1.Container {
	if i := slices.IndexFunc(spec.Containers, func(c corev1.Container) bool { return c.Name == name }); i >= 0 {
		return &spec.Containers[i]
	}
	return &corev1.Container{}
}
