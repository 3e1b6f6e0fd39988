package dump

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestUnreachableNodesComeLast(t *testing.T) {
	of := func(ready corev1.ConditionStatus) priority {
		m, _ := memberOf(&corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}}})
		return m.priority
	}
	if a, b, c := of(corev1.ConditionFalse), of(corev1.ConditionTrue), of(corev1.ConditionUnknown); a >= b || b >= c {
		t.Errorf("not ready: %d, ready: %d, silent: %d", a, b, c)
	}
}
