package nodefault_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodefault"
)

func TestOnlyATrueConditionIsAFault(t *testing.T) {
	node := &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{
		{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionFalse, Reason: "CalicoIsUp"},
		{Type: nodefault.PodNetworkProblem, Status: corev1.ConditionTrue, Reason: nodefault.DNSBlocked, Message: "no response"},
	}}}
	for kind, want := range map[corev1.NodeConditionType]nodefault.Fault{
		corev1.NodeNetworkUnavailable: {},
		nodefault.HostProblem:         {},
		nodefault.PodNetworkProblem:   {Reason: nodefault.DNSBlocked, Message: "no response"},
	} {
		if got := nodefault.Of(node, kind); got != want {
			t.Errorf("%s has the fault %v, want %v", kind, got, want)
		}
	}
}
