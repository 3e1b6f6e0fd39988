package health

import (
	"cmp"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// ofPod uses the words of `kubectl get pods`, except that it says why a pod is pending or does not serve.
func ofPod(pod *corev1.Pod) (viewv1.Health, string) {
	status := &pod.Status
	if status.Phase == corev1.PodSucceeded {
		return inactive, "Completed"
	}
	failure := podstate.FailureOf(pod)
	switch {
	case failure.Cause == podstate.NodeNotReady:
		return degraded, "NotReady"
	case failure.Init:
		return failing, "Init:" + failure.Reason
	case failure.Cause != "" || status.Phase == corev1.PodFailed:
		return failing, cmp.Or(failure.Reason, "Failed")
	}
	word := "Pending"
	for _, c := range status.Conditions {
		switch {
		case c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue:
			if podsleep.Sleeping(pod) {
				return healthy, podsleep.WaitingReason
			}
			return healthy, "Running"
		case c.Status != corev1.ConditionFalse:
		case c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonSchedulingGated:
			return progressing, c.Reason
		case c.Type == corev1.PodInitialized:
			word = "Initializing"
		}
	}
	for _, c := range status.ContainerStatuses {
		if c.State.Waiting != nil && word == "Pending" {
			word = "ContainerCreating"
		} else if c.State.Running != nil && c.RestartCount == 0 && !ptr.Deref(c.Started, true) {
			return progressing, "Starting" // The startup probe has not succeeded yet.
		}
	}
	if status.Phase == corev1.PodRunning || status.Phase == corev1.PodUnknown {
		return degraded, "NotReady"
	}
	return progressing, word
}
