package observe

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
)

// container is the present state of a container.
type container struct {
	pod    *corev1.Pod
	status *corev1.ContainerStatus
	isInit bool
}

// hasEnded reports whether the container is a task that has completed, or was stopped by a user.
func (c container) hasEnded() bool {
	if podstate.StoppedOnRequest(c.status) {
		return true
	}
	exit := c.status.State.Terminated
	if exit == nil || exit.ExitCode != 0 {
		return false
	}
	return slices.ContainsFunc(slices.Concat(c.pod.Spec.InitContainers, c.pod.Spec.Containers), func(spec corev1.Container) bool {
		runsOnce := c.isInit && !restart.Sidecar(&spec)
		return spec.Name == c.status.Name && (runsOnce || restart.On(&c.pod.Spec, &spec, 0) == restart.None)
	})
}

// isDown reports whether the container has exited, and has not started again.
func (c container) isDown() bool {
	return c.status.State.Terminated != nil || podstate.BackingOff(c.status)
}

func (c container) exits() int32 {
	if c.isDown() {
		return c.status.RestartCount + 1
	}
	return c.status.RestartCount
}

func (c container) lastExit() *corev1.ContainerStateTerminated { return podstate.LastExit(c.status) }

func (c container) works() bool { return c.status.State.Running != nil && c.status.Ready }

// worksSince returns the latest time at which a container that works may have begun to do so.
func (c container) worksSince() time.Time {
	since := c.status.State.Running.StartedAt.Time
	if ready := podstate.Changed(c.pod, corev1.PodReady); podstate.Ready(c.pod) && ready.After(since) {
		since = ready
	}
	return since.Add(precision)
}

// loopLength returns how long a container that has restarted repeatedly must run to outlast its previous run, or 0.
func (c container) loopLength() time.Duration {
	exit := c.lastExit()
	if exit == nil || c.status.RestartCount < 2 {
		return 0
	}
	length := exit.FinishedAt.Sub(exit.StartedAt.Time)
	if length >= steadyRun {
		return 0
	}
	return length + 2*precision
}
