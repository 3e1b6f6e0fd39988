package conditiontext_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/message/conditiontext"
)

func TestParseUnhealthy(t *testing.T) {
	const released = "container db: no response: retry"
	output, ok := conditiontext.ParseUnhealthy(released, "db")
	if !ok || output != "no response: retry" {
		t.Errorf("got %q, %t", output, ok)
	}
	if _, ok := conditiontext.ParseUnhealthy(released, "d"); ok {
		t.Error("the message matches another container")
	}
}

func TestParseRejectedBinding(t *testing.T) {
	for message, want := range map[string]string{
		"0/3 nodes are available: binding the pod and its ResourceClaims failed: exceeded quota": "exceeded quota",
		"0/3 nodes are available: 3 Insufficient cpu.":                                           "",
	} {
		reason, ok := conditiontext.ParseRejectedBinding(message)
		if reason != want || ok != (want != "") {
			t.Errorf("%s: got %q, %t", message, reason, ok)
		}
	}
}

func TestIsNeverReached(t *testing.T) {
	const released = "The node has registered, but the servers cannot connect to its agent. Open TCP port 10250 on the node. " +
		"If it is behind NAT, set --overlay wireguard on all nodes, and --tunnel always on this node if that is not enough."
	for message, want := range map[string]bool{released: true, "The node's agent stopped responding.": false} {
		if got := conditiontext.IsNeverReached(message); got != want {
			t.Errorf("%s: got %t", message, got)
		}
	}
}
