package agent

import (
	"context"
	"log/slog"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/internal/model/nodefault"
)

func TestNetworkUnavailableOfOthersIsKept(t *testing.T) {
	for reason, removed := range map[string]bool{"NoRouteCreated": false, nodefault.ForwardingBlocked: true} {
		self := new(corev1.Node)
		self.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionTrue, Reason: reason}}
		for _, known := range []bool{false, true} {
			_, written := wantedFaults(self, nodefault.Fault{}, network.Health{Known: known})[corev1.NodeNetworkUnavailable]
			if written != (removed && known) {
				t.Errorf("%s, known %t: written is %t", reason, known, written)
			}
		}
	}
}

// Pods may have started since the host worked, and a NotReady node would lose them.
func TestLaterHostFaultIsReportedButDoesNotBlock(t *testing.T) {
	var found nodefault.Fault
	h := &hostInspector{logger: slog.New(slog.DiscardHandler), check: func(context.Context) nodefault.Fault { return found }}
	h.inspect(t.Context())
	found.Reason = "DefaultRuntimeUnusable"
	h.inspect(t.Context())
	if h.fault() != found || !h.worked.Load() {
		t.Errorf("fault %+v, worked %v", h.fault(), h.worked.Load())
	}
}
