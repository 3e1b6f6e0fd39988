package job

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/process/wait"
)

// The exponential backoff after a pod failure, as in Kubernetes.
const (
	minBackoff = 10 * time.Second
	maxBackoff = 10 * time.Minute
)

// Failures counts the pod failures since a Job's last success.
type Failures struct {
	Count int
	Last  time.Time
}

// after adds terminated pods.
func (f Failures) after(succeeded, failed []*corev1.Pod) Failures {
	var success time.Time
	for _, pod := range succeeded {
		f = Failures{}
		success = instant.Latest(success, endOf(pod))
	}
	for _, pod := range failed {
		if end := endOf(pod); end.After(success) {
			f.Count++
			f.Last = instant.Latest(f.Last, end)
		}
	}
	return f
}

// wait is how long the next pod has to wait.
func (f Failures) wait(now time.Time) time.Duration {
	if f.Count == 0 {
		return 0
	}
	delay := wait.Exponential(minBackoff, maxBackoff, f.Count-1)
	return max(0, f.Last.Add(delay).Sub(now))
}

// endOf estimates when a pod finished. It uses the first available of these times: the last container exit,
// the loss of readiness, the deletion request, and the creation.
func endOf(pod *corev1.Pod) time.Time {
	if end := lastContainer(pod); !end.IsZero() {
		return end
	}
	if c := podstate.Condition(pod, corev1.PodReady); c != nil && c.Status == corev1.ConditionFalse && !c.LastTransitionTime.IsZero() {
		return c.LastTransitionTime.Time
	}
	if pod.DeletionTimestamp != nil {
		return pod.DeletionTimestamp.Add(-time.Duration(ptr.Deref(pod.DeletionGracePeriodSeconds, 0)) * time.Second)
	}
	return pod.CreationTimestamp.Time
}

// lastContainer returns when the last container or sidecar exited, or zero if any is still running.
func lastContainer(pod *corev1.Pod) time.Time {
	var end time.Time
	statuses := slices.Clone(pod.Status.ContainerStatuses)
	for _, c := range pod.Spec.InitContainers {
		if !restart.Sidecar(&c) {
			continue
		}
		for _, s := range pod.Status.InitContainerStatuses {
			if s.Name == c.Name {
				statuses = append(statuses, s)
			}
		}
	}
	for _, s := range statuses {
		if s.State.Terminated == nil || s.State.Terminated.FinishedAt.IsZero() {
			return time.Time{}
		}
		end = instant.Latest(end, s.State.Terminated.FinishedAt.Time)
	}
	return end
}
