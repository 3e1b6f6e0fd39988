// Package podstate says what a pod counts as, and why it is failing. The controllers, the API server and the CLI all
// use it, so that they count the same pods and name the same cause.
package podstate

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podsleep"
)

// Condition returns the pod's condition of the type, or nil.
func Condition(pod *corev1.Pod, kind corev1.PodConditionType) *corev1.PodCondition {
	for i := range pod.Status.Conditions {
		if pod.Status.Conditions[i].Type == kind {
			return &pod.Status.Conditions[i]
		}
	}
	return nil
}

// Changed returns the last transition of the pod's condition of the type, or the zero time.
func Changed(pod *corev1.Pod, kind corev1.PodConditionType) time.Time {
	if c := Condition(pod, kind); c != nil {
		return c.LastTransitionTime.Time
	}
	return time.Time{}
}

// Containers returns the statuses of the init containers, and then those of the regular containers.
func Containers(pod *corev1.Pod) []corev1.ContainerStatus {
	return slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
}

// Count returns the number of pods that match.
func Count(pods []*corev1.Pod, matches func(*corev1.Pod) bool) (n int) {
	for _, pod := range pods {
		if matches(pod) {
			n++
		}
	}
	return n
}

// Ready reports whether the pod's Ready condition is True.
func Ready(pod *corev1.Pod) bool {
	c := Condition(pod, corev1.PodReady)
	return c != nil && c.Status == corev1.ConditionTrue
}

// Terminal reports whether the pod has succeeded or failed.
func Terminal(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// Stopped reports whether the pod no longer needs its volumes: it has terminated, or it is terminating and has
// no running container. The containers of a waking pod run while their status is still waiting.
func Stopped(pod *corev1.Pod) bool {
	s := &pod.Status
	return Terminal(pod) || (pod.DeletionTimestamp != nil && !podsleep.Sleeping(pod) &&
		!slices.ContainsFunc(slices.Concat(s.InitContainerStatuses, s.ContainerStatuses, s.EphemeralContainerStatuses),
			func(c corev1.ContainerStatus) bool { return c.State.Terminated == nil && c.State.Waiting == nil }))
}

// Active reports whether the pod is neither terminated nor terminating.
func Active(pod *corev1.Pod) bool {
	return !Terminal(pod) && pod.DeletionTimestamp == nil
}

// KeptCompleted reports whether the pod has succeeded without being stopped, and its annotation keeps it as a ready and
// available replica.
func KeptCompleted(pod *corev1.Pod) bool {
	if pod.Status.Phase != corev1.PodSucceeded || !dockercompat.Enabled(pod.Annotations, dockercompat.KeepCompleted) {
		return false
	}
	owner, disruption := metav1.GetControllerOfNoCopy(pod), Condition(pod, corev1.DisruptionTarget)
	if owner == nil || !slices.Contains([]string{"ReplicaSet", "ReplicationController", "DaemonSet"}, owner.Kind) {
		return false
	}
	disrupted := disruption != nil && disruption.Status == corev1.ConditionTrue
	rebooted := slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return Rebooted(&c) })
	return pod.DeletionTimestamp == nil && !disrupted && !rebooted
}

// Replica reports whether the pod counts towards its controller's replicas.
func Replica(pod *corev1.Pod) bool { return Active(pod) || KeptCompleted(pod) }

// ReadyReplica reports whether the pod's controller counts it as ready.
func ReadyReplica(pod *corev1.Pod) bool { return Ready(pod) || KeptCompleted(pod) }

// Spent reports whether the pod has terminated and is no longer a replica.
func Spent(pod *corev1.Pod) bool { return Terminal(pod) && !KeptCompleted(pod) }

// Serving reports whether the pod is a replica that can take new connections. A sleeping pod can.
func Serving(pod *corev1.Pod) bool { return Active(pod) && Ready(pod) }

// Asleep reports whether the pod sleeps, and nothing is waking it.
func Asleep(pod *corev1.Pod) bool { return podsleep.Sleeping(pod) && !Waking(pod) }

// Waking reports whether the containers of a sleeping pod are starting. Clients may be waiting for them.
func Waking(pod *corev1.Pod) bool {
	return podsleep.Sleeping(pod) && Condition(pod, podsleep.Condition).Reason == podsleep.ReasonWaking
}

// Woke returns when an awake pod finished its last wake, or the zero time. The Ready condition does not show a wake.
func Woke(pod *corev1.Pod) time.Time {
	c := Condition(pod, podsleep.Condition)
	if c == nil || c.Reason != podsleep.ReasonAwake || !c.LastTransitionTime.After(Changed(pod, corev1.PodReady)) {
		return time.Time{}
	}
	return c.LastTransitionTime.Time
}

// SleptSince reports whether the pod has fallen asleep or woken after t. A container's start time is then that of a wake,
// and not that of a restart after t.
func SleptSince(pod *corev1.Pod, t time.Time) bool { return Changed(pod, podsleep.Condition).After(t) }

// Available reports whether the pod has been ready for minReadySeconds, or is KeptCompleted. For a pod that is ready but
// not yet available, wait is the remaining time.
func Available(pod *corev1.Pod, minReadySeconds int32, now time.Time) (available bool, wait time.Duration) {
	if KeptCompleted(pod) {
		return true, 0
	}
	c := Condition(pod, corev1.PodReady)
	if c == nil || c.Status != corev1.ConditionTrue {
		return false, 0
	}
	if minReadySeconds == 0 {
		return true, 0
	}
	if c.LastTransitionTime.IsZero() {
		return false, time.Duration(minReadySeconds) * time.Second
	}
	left := c.LastTransitionTime.Add(time.Duration(minReadySeconds) * time.Second).Sub(now)
	if left > 0 {
		return false, left
	}
	return true, 0
}
