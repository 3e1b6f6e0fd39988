//go:build e2e

package cluster_test

import (
	"encoding/json"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// explained asks where an address leads on a node, and wants these pods.
func explained(t *testing.T, node, address string, pods []string) {
	t.Helper()
	out, err := harness.Output(t.Context(), harness.Muster(), "explain", "service", address, "--node", node, "-o", "json", "--kubeconfig", cluster.Kubeconfig())
	var got struct {
		Verdict string
		Ports   []struct {
			Addresses []struct {
				Address string
				Leads   []string
			}
		}
		Endpoints []struct{ Used bool }
		DNS       struct{ Answers []string }
	}
	if err == nil {
		err = json.Unmarshal([]byte(out), &got)
	}
	if err != nil {
		t.Fatalf("%s on %s: %v\n%s", address, node, err, out)
	}
	if got.Verdict != "works" || len(got.Endpoints) != len(pods) || len(got.DNS.Answers) != 1 {
		t.Errorf("%s on %s:\n%s", address, node, out)
	}
	for _, p := range got.Ports {
		for _, a := range p.Addresses {
			if len(a.Leads) != len(pods) {
				t.Errorf("the kernel of %s leads %s to %v, want %d pods", node, a.Address, a.Leads, len(pods))
			}
		}
	}
}
