package nodestate_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodestate"
)

func TestOnlyTheReadyConditionDecides(t *testing.T) {
	for _, tc := range []struct {
		status             corev1.ConditionStatus // "" for a node without a Ready condition
		ready, unreachable bool
	}{
		{"", false, false},
		{corev1.ConditionTrue, true, false},
		{corev1.ConditionFalse, false, false},
		{corev1.ConditionUnknown, false, true},
	} {
		node := &corev1.Node{}
		node.Status.Conditions = []corev1.NodeCondition{
			{Type: corev1.NodeDiskPressure, Status: corev1.ConditionTrue},
			{Type: corev1.NodeMemoryPressure, Status: corev1.ConditionUnknown},
		}
		if tc.status != "" {
			node.Status.Conditions = append(node.Status.Conditions, corev1.NodeCondition{Type: corev1.NodeReady, Status: tc.status})
		}
		ready, unreachable := nodestate.Ready(node), nodestate.Unreachable(node)
		if ready != tc.ready || unreachable != tc.unreachable {
			t.Errorf("Ready=%q: ready %t, unreachable %t", tc.status, ready, unreachable)
		}
	}
}
