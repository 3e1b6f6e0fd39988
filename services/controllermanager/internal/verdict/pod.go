package verdict

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
)

func containers(pod *corev1.Pod) []corev1.ContainerStatus {
	return slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
}

func backingOff(c *corev1.ContainerStatus) bool {
	return c.State.Waiting != nil && c.State.Waiting.Reason == "CrashLoopBackOff"
}

// lastFailure returns the termination that caused the container's latest or next restart, or nil.
func lastFailure(c *corev1.ContainerStatus) *corev1.ContainerStateTerminated {
	if t := c.State.Terminated; t != nil && t.ExitCode != 0 {
		return t
	}
	return c.LastTerminationState.Terminated
}

// changed returns the last transition of a condition, or the zero time.
func changed(pod *corev1.Pod, kind corev1.PodConditionType) time.Time {
	if c := podstate.Condition(pod, kind); c != nil {
		return c.LastTransitionTime.Time
	}
	return time.Time{}
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

func count(pods []*corev1.Pod, matches func(*corev1.Pod) bool) (n int) {
	for _, pod := range pods {
		if matches(pod) {
			n++
		}
	}
	return n
}

func readyText(pods []*corev1.Pod) string {
	return fmt.Sprintf("%d of %d pods ready", count(pods, podstate.Ready), len(pods))
}

func restartText(pods []*corev1.Pod) string {
	var n int32
	for _, pod := range pods {
		for _, c := range containers(pod) {
			n += c.RestartCount
		}
	}
	if n == 1 {
		return "1 restart"
	}
	return fmt.Sprintf("%d restarts", n)
}

// whyUnready returns a reason in parentheses, if the status has one.
func whyUnready(pod *corev1.Pod) string {
	if c := podstate.Condition(pod, corev1.PodScheduled); c != nil && c.Status == corev1.ConditionFalse && c.Reason != "" {
		return " (" + printable(c.Reason) + ")"
	}
	for _, c := range containers(pod) {
		if w := c.State.Waiting; w != nil && w.Reason != "" && w.Reason != "PodInitializing" {
			return " (" + printable(w.Reason) + ")"
		}
	}
	return ""
}

// whyCrashed returns a reason in parentheses, if the status has one.
func whyCrashed(c *corev1.ContainerStatus) string {
	switch t := lastFailure(c); {
	case t == nil:
		return ""
	case t.Reason == "OOMKilled":
		return " (OOMKilled)"
	default:
		return fmt.Sprintf(" (exit code %d)", t.ExitCode)
	}
}
