package observe_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/observe"
)

const (
	period  = 5 * time.Second
	forever = 1 << 20
)

func at(second int) metav1.Time { return metav1.Unix(1e9+int64(second), 0) }

// run is the time from a container's start to its exit, in seconds.
type run struct{ start, exit int }

func podAt(second int, runs []run, code int32) *corev1.Pod {
	c := corev1.ContainerStatus{Name: "app"}
	for i, r := range runs {
		if second < r.start {
			break
		}
		c.RestartCount = int32(i)
		c.Ready = second < r.exit
		c.State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: at(r.start)}}
		if !c.Ready {
			c.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
			c.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: code, StartedAt: at(r.start), FinishedAt: at(r.exit)}
		}
	}
	pod := &corev1.Pod{Spec: corev1.PodSpec{RestartPolicy: corev1.RestartPolicyAlways, Containers: []corev1.Container{{Name: "app"}}}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{c}
	return pod
}

// outcome observes a pod once a second, until there is a verdict.
func outcome(from int, pod func(second int) *corev1.Pod) string {
	var o observe.Observer
	for second := from; second < 1000; second++ {
		doubts := o.Observe([]*corev1.Pod{pod(second)}, period, at(second).Time)
		if len(doubts) == 0 {
			return fmt.Sprint("works at ", second)
		}
		if slices.ContainsFunc(doubts, func(d observe.Doubt) bool { return d.Failed }) {
			return fmt.Sprint("fails at ", second)
		}
	}
	return "no verdict"
}

func TestPodWorksAfterAnUnbrokenPeriod(t *testing.T) {
	for name, tc := range map[string]struct {
		runs []run
		from int
		code int32
		want string
	}{
		"new":                        {[]run{{0, forever}}, 0, 1, "works at 5"},
		"long stable":                {[]run{{0, forever}}, 100, 1, "works at 100"},
		"restarted long ago":         {[]run{{0, 1}, {1, 2}, {12, forever}}, 100, 1, "works at 100"},
		"restarts between two looks": {[]run{{0, 3}, {3, forever}}, 0, 1, "works at 8"},
		"waits for its database":     {[]run{{0, 1}, {1, 2}, {12, 13}, {33, forever}}, 0, 1, "works at 38"},
		"exits after 3 seconds":      {[]run{{0, 3}, {3, 6}, {16, 19}, {39, 42}}, 0, 1, "fails at 42"},
		"server exits with 0":        {[]run{{0, 3}, {3, 6}, {16, 19}, {39, 42}}, 0, 0, "fails at 42"},
		"retry in a long backoff":    {[]run{{0, 3}, {300, 303}}, 100, 1, "fails at 160"},
		"retry in a slow crash loop": {[]run{{0, 20}, {20, 40}, {50, 70}, {90, 110}}, 60, 1, "fails at 110"},
	} {
		if got := outcome(tc.from, func(second int) *corev1.Pod { return podAt(second, tc.runs, tc.code) }); got != tc.want {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
	}
}

func TestCompletedContainersNeedNoPeriod(t *testing.T) {
	completed := []corev1.ContainerStatus{{Name: "setup", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}}}
	for policy, want := range map[corev1.ContainerRestartPolicy]string{
		corev1.ContainerRestartPolicyOnFailure: "works at 100",
		corev1.ContainerRestartPolicyAlways:    "fails at 160",
	} {
		pod := podAt(100, []run{{0, forever}}, 0)
		pod.Spec.InitContainers = []corev1.Container{{Name: "setup", RestartPolicy: &policy}}
		pod.Status.InitContainerStatuses = completed
		if got := outcome(100, func(int) *corev1.Pod { return pod }); got != want {
			t.Errorf("%s: %s, want %s", policy, got, want)
		}
	}
}
