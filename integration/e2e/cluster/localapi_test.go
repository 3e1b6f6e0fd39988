//go:build e2e

package cluster_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// TestKubectlOnANodeOutlivesAServer writes ~/.kube/config on a node and loses a server. No
// call fails or waits for the dead one.
func TestKubectlOnANodeOutlivesAServer(t *testing.T) {
	t.Cleanup(func() { awaitHealthy(t) })
	home := t.TempDir()
	onNode := func(command ...string) string {
		t.Helper()
		out, err := cluster.Exec(t.Context(), "node1", append([]string{"env", "-u", "KUBECONFIG", "HOME=" + home}, command...)...)
		if err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return out
	}
	onNode(harness.Muster(), "kubeconfig", "--kubeconfig", cluster.Kubeconfig(), "--output", filepath.Join(home, ".kube", "config"))
	if out := onNode(harness.OwnKubectl(), "cluster-info"); !strings.Contains(out, "https://127.0.0.1:6440") {
		t.Errorf("kubectl calls another port:\n%s", out)
	}
	lost := leader(t)
	cluster.MustDev(t, "cut", lost)
	defer func() {
		if out, err := cluster.Dev(contextOf(t), "heal", lost); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	}()
	for range 4 { // more than there are servers
		onNode(harness.OwnKubectl(), "--request-timeout", poll.Limit.String(), "get", "node", "node1")
	}
}

// TestOnePortIsEnough calls the cluster by nothing but a balancer before port 6443.
func TestOnePortIsEnough(t *testing.T) {
	t.Parallel()
	_, port, _ := strings.Cut(kubectl(t, "config", "view", "-o", "jsonpath={.clusters[0].cluster.server}"), "127.0.0.1:")
	config := filepath.Join(t.TempDir(), "config")
	harness.MustRun(t, harness.Muster(), "kubeconfig", "--kubeconfig", cluster.Kubeconfig(), "--server", "https://localhost:"+port, "--output", config)
	if out := harness.MustRun(t, harness.Muster(), "member", "--kubeconfig", config); !strings.Contains(out, "server3") {
		t.Errorf("members:\n%s", out)
	}
	if out := harness.MustRun(t, harness.Muster(), "image", "ls", "--kubeconfig", config); !strings.Contains(out, "whoami") {
		t.Errorf("images:\n%s", out)
	}
	if out, err := harness.Run(t.Context(), "", harness.OwnKubectl(), "--kubeconfig", config, "get", "nodes"); err != nil || !strings.Contains(out, "node1") {
		t.Errorf("%v\n%s", err, out)
	}
}
