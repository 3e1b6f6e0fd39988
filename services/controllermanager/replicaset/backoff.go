package replicaset

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/wait"
)

// If nodes reject a pod, for example for a forbidden sysctl, each replacement fails immediately too. So
// creation backs off exponentially.
const (
	minBackoff = time.Second
	maxBackoff = time.Minute
)

// backoff returns the delay before the missing pods are created.
func backoff(pods []*corev1.Pod, missing int, now time.Time) time.Duration {
	rejections, latest := 0, time.Time{}
	for _, pod := range pods {
		made := pod.CreationTimestamp.Time
		if !rejected(pod) || now.Sub(made) > podstate.RejectionWindow {
			continue
		}
		rejections++
		if made.After(latest) {
			latest = made
		}
	}
	if rejections == 0 {
		return 0
	}
	rounds := rejections / missing
	delay := wait.Exponential(minBackoff, maxBackoff, rounds-1)
	return max(0, latest.Add(delay).Sub(now))
}

// rejected reports whether a pod terminated without having run.
func rejected(pod *corev1.Pod) bool {
	if !podstate.Terminal(pod) {
		return false
	}
	for _, list := range [][]corev1.ContainerStatus{pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses} {
		for i := range list {
			if list[i].ContainerID != "" {
				return false
			}
		}
	}
	return true
}
