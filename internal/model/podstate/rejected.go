package podstate

import (
	"time"

	corev1 "k8s.io/api/core/v1"
)

// RejectionWindow is how long a ReplicaSet's rejected pod delays its replacements. The pod is then deleted.
const RejectionWindow = 10 * time.Minute

// Rejected reports whether the pod's node has not admitted the pod, for example because of a sysctl.
func Rejected(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodFailed && pod.Status.Reason != "" && !Admitted(pod)
}

// Admitted reports whether the pod's node has reported on its containers.
func Admitted(pod *corev1.Pod) bool {
	return len(pod.Status.InitContainerStatuses)+len(pod.Status.ContainerStatuses) > 0
}
