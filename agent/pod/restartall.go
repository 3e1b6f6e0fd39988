package pod

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/restart"
)

// Kubelet's reason and message for a container that waits because of a RestartAllContainers rule.
const (
	restartingAll        = "RestartingAllContainers"
	restartingAllMessage = "The container is removed because RestartAllContainers in place"
)

// restartAllInterval is the minimum time between two restarts of all containers. As in kubelet, they have no
// backoff.
const restartAllInterval = time.Second

// restartTrigger returns a container whose exit matches a RestartAllContainers rule, and the restarts that
// follow from it.
func restartTrigger(pod *corev1.Pod, latest map[string]runtime.Container) (trigger *runtime.Container, pending map[string]int) {
	pending = map[string]int{}
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		switch l, ok := latest[c.Name]; {
		case runstate.AwaitsRestart(l):
			pending[c.Name] = l.Attempt
		case ok && l.State != runtime.Created:
			pending[c.Name] = l.Attempt + 1
			if l.State == runtime.Exited && restart.On(&pod.Spec, &c, int32(l.ExitCode)) == restart.All {
				trigger = &l
			}
		}
	}
	return trigger, pending
}

// restartAll applies RestartAllContainers rules: it records the restart, stops the containers, and updates p.
// The sync must not continue if there is an error or a wait.
func (w *worker) restartAll(ctx context.Context, pod *corev1.Pod, p *plan) (wait time.Duration, err error) {
	if !restart.AllPossible(&pod.Spec) {
		return 0, nil
	}
	if trigger, pending := restartTrigger(pod, w.state.Latest()); trigger != nil {
		if age := time.Since(trigger.CreatedAt); age >= 0 && age < restartAllInterval {
			return restartAllInterval - age, nil
		}
		if err := w.state.SaveRestarts(pending); err != nil {
			return 0, err
		}
		if err := w.state.Refresh(ctx); err != nil {
			return 0, err
		}
		clear(w.waits)
		w.publish(pod)
	}
	if err := w.stopReplaced(ctx, pod); err != nil {
		return 0, err
	}
	*p = decide(pod, w.state.State, w.remainingBackoff, w.up)
	return 0, nil
}

// awaitingRestart returns the status of a container whose latest instance is a placeholder.
func (o observation) awaitingRestart(c *corev1.Container, l runtime.Container) corev1.ContainerStatus {
	s := o.absent(c, nil)
	s.RestartCount = int32(l.Attempt)
	if _, failed := o.waits[c.Name]; !failed {
		s.State.Waiting = &corev1.ContainerStateWaiting{Reason: restartingAll, Message: restartingAllMessage}
	}
	switch prev, ok := o.state.Previous(l); {
	case ok && prev.State == runtime.Running:
		s.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
			Reason: restartingAll, Message: restartingAllMessage, ExitCode: 137, ContainerID: o.runtimeName + "://" + prev.ID,
		}
	case ok:
		s.LastTerminationState.Terminated = o.terminated(c, prev)
	}
	return s
}

// restartCondition sets AllContainersRestarting, which is true until the pod's first container is created
// again.
func (o observation) restartCondition(s *corev1.PodStatus) {
	status, reason, message := corev1.ConditionFalse, "", ""
	switch {
	case s.Phase == corev1.PodSucceeded:
		reason = "PodCompleted"
	case s.Phase == corev1.PodFailed:
		reason = "PodFailed"
	case restarting(o.pod, o.state.Latest()):
		status, reason, message = corev1.ConditionTrue, "RestartAllContainersStarted", "container exited with restart policy rule"
	}
	o.set(s, corev1.AllContainersRestarting, status, reason, message)
}

func restarting(pod *corev1.Pod, latest map[string]runtime.Container) bool {
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if l, ok := latest[c.Name]; ok {
			return runstate.AwaitsRestart(l)
		}
	}
	return false
}

// stopReplaced stops the containers that still run although their restart is pending.
func (w *worker) stopReplaced(ctx context.Context, pod *corev1.Pod) error {
	latest := w.state.Latest()
	replaced := slices.DeleteFunc(slices.Clone(w.state.Containers), func(c runtime.Container) bool {
		return c.State != runtime.Running || !runstate.AwaitsRestart(latest[c.Name])
	})
	if err := w.lifecycle.Kill(ctx, pod, replaced); err != nil || len(replaced) == 0 {
		return err
	}
	return w.state.Refresh(ctx)
}
