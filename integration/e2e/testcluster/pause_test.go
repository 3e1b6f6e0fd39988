//go:build long

package testcluster_test

import (
	"strings"
	"testing"
)

// The pause is longer than Kubernetes' grace period for heartbeats.
func TestNodesStayReadyAfterAPause(t *testing.T) {
	got := shell(t, t.TempDir(), `muster test-cluster run --controllers all --nodes 2 -- sh -c '
		sleep 2; kill -STOP $PPID; sleep 55; kill -CONT $PPID; sleep 8
		kubectl get nodes -o "jsonpath={..conditions[*].status}"'`)
	if !strings.HasSuffix(got, "True True") {
		t.Errorf("the conditions are %q", got)
	}
}
