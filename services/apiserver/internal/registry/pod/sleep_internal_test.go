package pod

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podsleep"
)

func TestColumnsOfASleepingPod(t *testing.T) {
	p := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "web"}}}, Status: corev1.PodStatus{
		Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: podsleep.Condition, Status: corev1.ConditionTrue}},
		ContainerStatuses: []corev1.ContainerStatus{{Ready: true, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: podsleep.WaitingReason}}}},
	}}
	if got, want := summarize(p, time.Now()), (summary{ready: 1, total: 1, reason: "Sleeping", restarts: "0"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	// The container runs, and the condition is stale.
	p.Status.ContainerStatuses[0] = corev1.ContainerStatus{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}
	if got, want := summarize(p, time.Now()), (summary{total: 1, reason: "Running", restarts: "0"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
