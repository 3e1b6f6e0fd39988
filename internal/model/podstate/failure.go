package podstate

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/restart"
)

// Cause is a class of failures. It stays the same while the status alternates, as between two attempts to pull an image.
type Cause string

// The causes. Unschedulable and NodeNotReady say nothing about the pod's image or configuration.
const (
	Unschedulable Cause = "Unschedulable"
	NodeNotReady  Cause = "NodeNotReady"
	ImagePull     Cause = "ImagePull"
	// Config means that a container cannot be created, for example because a ConfigMap is missing.
	Config      Cause = "Config"
	Crash       Cause = "Crash"
	OutOfMemory Cause = "OutOfMemory"
	// Other is any other waiting reason, or the reason for which the node failed the pod, such as an eviction.
	Other Cause = "Other"
)

const crashLoopBackOff = "CrashLoopBackOff"

// Failure is why a pod or a container fails now. The zero value means that it does not, although it may be unready.
type Failure struct {
	Cause Cause
	// Reason is the word that kubectl shows. Message may be empty.
	Reason, Message string
	// Container is nil for a failure of the whole pod. Only FailureOf sets Init.
	Container *corev1.ContainerStatus
	Init      bool
	// Exit accompanies Crash and OutOfMemory, if the status has it.
	Exit *corev1.ContainerStateTerminated
	// Final is true if the container has used up the restarts of dockercompat.RestartOptions. ContainerFailure does not set it.
	Final bool
}

// Persistent reports whether a container is stuck between attempts to run, or after its last attempt. An exit that a
// restart may follow is not persistent.
func (f Failure) Persistent() bool {
	return f.Final || (f.Container != nil && f.Container.State.Waiting != nil)
}

// FailureOf returns the pod's first failure. The exits of a terminating pod's containers are not failures.
func FailureOf(pod *corev1.Pod) Failure {
	status, scheduled := &pod.Status, Condition(pod, corev1.PodScheduled)
	switch {
	case status.Phase == corev1.PodFailed && status.Reason != "":
		return Failure{Cause: Other, Reason: status.Reason, Message: status.Message}
	case status.Phase == corev1.PodFailed:
	case !Active(pod):
		return Failure{}
	case MarkedLost(pod): // The containers' statuses are stale.
		return Failure{Cause: NodeNotReady, Reason: string(NodeNotReady), Message: "node " + pod.Spec.NodeName + " is not ready"}
	case scheduled != nil && scheduled.Status == corev1.ConditionFalse && scheduled.Reason != corev1.PodReasonSchedulingGated:
		return Failure{Cause: Unschedulable, Reason: cmp.Or(scheduled.Reason, corev1.PodReasonUnschedulable), Message: scheduled.Message}
	}
	for i := range status.InitContainerStatuses {
		c := &status.InitContainerStatuses[i]
		if Terminal(pod) && isSidecar(pod, c.Name) { // The agent stopped the sidecar, because the pod had failed.
			continue
		}
		if f := ContainerFailure(c); f.Cause != "" {
			f.Init = true
			return f
		}
	}
	for i := range status.ContainerStatuses {
		if f := FailureOfContainer(pod, &status.ContainerStatuses[i]); f.Cause != "" {
			return f
		}
	}
	return Failure{}
}

// FailureOfContainer is ContainerFailure with the field Final.
func FailureOfContainer(pod *corev1.Pod, c *corev1.ContainerStatus) Failure {
	f := ContainerFailure(c)
	f.Final = f.Cause != "" && c.State.Terminated != nil && dockercompat.OptionsOf(pod.Annotations, c.Name).Restart != nil
	return f
}

// StoppedOnRequest reports whether a dockercompat.Request keeps the container stopped.
func StoppedOnRequest(c *corev1.ContainerStatus) bool {
	if waiting := c.State.Waiting; waiting != nil {
		return waiting.Reason == dockercompat.ReasonStopped
	}
	return c.State.Terminated != nil && c.State.Terminated.Reason == dockercompat.ReasonStopped
}

func isSidecar(pod *corev1.Pod, name string) bool {
	return slices.ContainsFunc(pod.Spec.InitContainers, func(c corev1.Container) bool { return c.Name == name && restart.Sidecar(&c) })
}

// ContainerFailure returns why a container does not run, unless it is starting, sleeps, has completed or was stopped on request.
func ContainerFailure(c *corev1.ContainerStatus) Failure {
	if StoppedOnRequest(c) {
		return Failure{}
	}
	if exit := c.State.Terminated; exit != nil && exit.ExitCode != 0 {
		return Failure{Cause: CauseOfExit(exit), Reason: cmp.Or(exit.Reason, "Error"), Message: exit.Message, Container: c, Exit: exit}
	}
	waiting := c.State.Waiting
	if waiting == nil {
		return Failure{}
	}
	f := Failure{Cause: Other, Reason: waiting.Reason, Message: waiting.Message, Container: c}
	switch waiting.Reason {
	case "", "ContainerCreating", "PodInitializing", podsleep.WaitingReason:
		return Failure{}
	case "ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName", "ImageInspectError":
		f.Cause = ImagePull
	case "CreateContainerConfigError", "CreateContainerError":
		f.Cause = Config
	case crashLoopBackOff:
		f.Exit = LastExit(c)
		f.Cause = CauseOfExit(f.Exit)
	}
	return f
}

// CauseOfExit returns OutOfMemory or Crash. exit may be nil.
func CauseOfExit(exit *corev1.ContainerStateTerminated) Cause {
	if exit != nil && exit.Reason == "OOMKilled" {
		return OutOfMemory
	}
	return Crash
}

// LastExit returns how the container last terminated, or nil. Falling asleep is not an exit.
func LastExit(c *corev1.ContainerStatus) *corev1.ContainerStateTerminated {
	return cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
}

// Rebooted reports whether the container last ended with its node, as in a power failure, and not by its own fault.
func Rebooted(c *corev1.ContainerStatus) bool {
	exit := LastExit(c)
	return exit != nil && (exit.Reason == "Unknown" || exit.Reason == "ContainerStatusUnknown")
}

// BackingOff reports whether the container waits for its next restart.
func BackingOff(c *corev1.ContainerStatus) bool {
	return c.State.Waiting != nil && c.State.Waiting.Reason == crashLoopBackOff
}

// EverRan reports whether the runtime has started, or tried to start, any init or regular container of the pod.
func EverRan(pod *corev1.Pod) bool {
	return podsleep.Sleeping(pod) || slices.ContainsFunc(Containers(pod), func(c corev1.ContainerStatus) bool {
		return c.State.Running != nil || LastExit(&c) != nil || c.ContainerID != "" || c.RestartCount > 0
	})
}

// NodeLost reports whether the pod's node is not ready, or has never reported on the pod.
func NodeLost(pod *corev1.Pod) bool {
	if Condition(pod, corev1.PodReady) != nil {
		return MarkedLost(pod)
	}
	scheduled := Condition(pod, corev1.PodScheduled)
	return scheduled != nil && scheduled.Status == corev1.ConditionTrue && len(Containers(pod)) == 0
}

// MarkedLost reports whether the node controller has marked the pod unready.
func MarkedLost(pod *corev1.Pod) bool {
	ready := Condition(pod, corev1.PodReady)
	return ready != nil && ready.Status != corev1.ConditionTrue && ready.Reason == string(NodeNotReady)
}

// RunTime returns how long a container ran, or 0 if it never started.
func RunTime(exit *corev1.ContainerStateTerminated) time.Duration {
	if exit.StartedAt.Unix() <= 0 {
		return 0
	}
	return max(exit.FinishedAt.Sub(exit.StartedAt.Time), 0)
}

// SpecOf returns the spec of a pod's container or init container. The spec is empty if the pod has no such container.
func SpecOf(pod *corev1.Pod, name string) (spec *corev1.Container, init bool) {
	for i, list := range [][]corev1.Container{pod.Spec.Containers, pod.Spec.InitContainers} {
		for j := range list {
			if list[j].Name == name {
				return &list[j], i == 1
			}
		}
	}
	return &corev1.Container{}, false
}
