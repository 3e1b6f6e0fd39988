package record

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestEachExitIsNewOnce(t *testing.T) {
	// Each instance of the container has its own exit code. 0 stands for a state other than terminated.
	stateOf := func(code int32) corev1.ContainerState {
		if code == 0 {
			return corev1.ContainerState{}
		}
		return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code}}
	}
	var before []byte
	for _, step := range []struct {
		name          string
		last, current int32
		want          int
	}{
		{"first exit", 0, 1, 1},
		{"second exit", 1, 2, 1},
		{"back-off", 2, 0, 0},
		{"agent restarts during the back-off", 1, 2, 0},
		{"two exits in one update", 3, 4, 2},
		{"exit that is reported only as the last state", 5, 0, 1},
	} {
		pod := corev1.Pod{Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
			{Name: "app", LastTerminationState: stateOf(step.last), State: stateOf(step.current)},
		}}}
		after, err := pod.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		if got := newExits(before, after); len(got) != step.want {
			t.Errorf("%s: %d new exits, want %d", step.name, len(got), step.want)
		}
		before = after
	}
}
