package verdict

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
)

func readyText(pods []*corev1.Pod) string {
	return fmt.Sprintf("%d of %d pods ready", podstate.Count(pods, podstate.Ready), len(pods))
}

func restartText(pods []*corev1.Pod) string {
	var n int32
	for _, pod := range pods {
		for _, c := range podstate.Containers(pod) {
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
	if reason := podstate.FailureOf(pod).Reason; reason != "" {
		return " (" + printable(reason) + ")"
	}
	return ""
}

// whyCrashed returns a reason in parentheses, if the status has one.
func whyCrashed(c *corev1.ContainerStatus) string {
	t := podstate.LastExit(c)
	switch {
	case t == nil:
		return ""
	case podstate.CauseOfExit(t) == podstate.OutOfMemory:
		return " (OOMKilled)"
	default:
		return fmt.Sprintf(" (exit code %d)", t.ExitCode)
	}
}
