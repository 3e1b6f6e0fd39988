package composerole

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
)

// MayHaveCompleted is false if Completed finds nothing. It reads only a pod's labels, owner and container states.
func MayHaveCompleted(pod *corev1.Pod) bool {
	return (!isOfJob(pod) || composemeta.Managed(pod)) && slices.ContainsFunc(pod.Status.ContainerStatuses, hasSucceeded)
}

func hasSucceeded(c corev1.ContainerStatus) bool {
	exit := c.State.Terminated
	return exit != nil && exit.ExitCode == 0 && !podstate.StoppedOnRequest(&c) && !podstate.Rebooted(&c)
}

// Completed returns the containers that have exited with code 0, and that only a command starts again. It omits those
// that a user has stopped, and those that are tasks whatever their ports.
func Completed(pod *corev1.Pod) (completed []corev1.ContainerStatus) {
	isKept := podstate.Replica(pod) && dockercompat.Enabled(pod.Annotations, dockercompat.KeepCompleted)
	isResult := isOfJob(pod) && pod.DeletionTimestamp == nil && pod.Status.Phase != corev1.PodFailed
	if !MayHaveCompleted(pod) || !(isKept || isResult) {
		return nil
	}
	requests := dockercompat.Requests(pod.Annotations)
	for _, status := range pod.Status.ContainerStatuses {
		c := specOf(pod, status.Name)
		if c == nil || !hasSucceeded(status) || isKnownTask(pod, c) || requests[c.Name].Action == dockercompat.Stop {
			continue
		}
		if podstate.Terminal(pod) || restart.On(&pod.Spec, c, 0) == restart.None {
			completed = append(completed, status)
		}
	}
	return completed
}

// ExitedServers returns the servers among a pod's Completed containers. Controllers count such a pod as a success.
func (roleOf Finder) ExitedServers(pod *corev1.Pod) []corev1.ContainerStatus {
	return slices.DeleteFunc(Completed(pod), func(c corev1.ContainerStatus) bool { return roleOf(pod, c.Name) != Server })
}
