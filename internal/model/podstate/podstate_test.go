package podstate_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
)

func TestTerminatingPodThatMayBeWakingNeedsItsVolumes(t *testing.T) {
	for reason, want := range map[string]bool{podsleep.WaitingReason: false, "ContainerCreating": true} {
		pod := &corev1.Pod{DeletionTimestamp: &metav1.Time{}, Status: corev1.PodStatus{
			Conditions:        []corev1.PodCondition{{Type: podsleep.Condition, Status: corev1.ConditionTrue}},
			ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}}},
		}}
		if got := podstate.Stopped(pod); got != want {
			t.Errorf("%s: stopped is %t", reason, got)
		}
	}
}
