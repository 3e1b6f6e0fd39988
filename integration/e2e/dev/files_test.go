//go:build e2e

package dev_test

import (
	"os"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// Two nodes would otherwise mix their pods' logs, and both with this machine's.
func TestEachNodeHasItsOwnFiles(t *testing.T) {
	c := harness.NewCluster(t, 1, 2)
	on := func(member, script string) string {
		t.Helper()
		out := c.MustExec(t, member, "sh", "-c", script)
		return strings.TrimSpace(out)
	}
	checkResolvConf(t, c)
	dirs := "/var/log /var/lib/kubelet /etc/cni /opt/cni /run"
	on("node1", "for d in "+dirs+"; do touch $d/muster-test; done")
	if out := on("node2", "for d in "+dirs+"; do ls $d; done"); strings.Contains(out, "muster-test") {
		t.Errorf("node2 sees node1's files:\n%s", out)
	}
	for dir := range strings.FieldsSeq(dirs) {
		if _, err := os.Stat(dir + "/muster-test"); err == nil {
			t.Errorf("node1's %s is this machine's", dir)
		}
	}
	if out := on("node1", "findmnt -n -o PROPAGATION --target /var/log"); !strings.HasPrefix(out, "shared") {
		t.Errorf("mounts are %s, not shared with containers", out)
	}
	agent := on("node1", "readlink /proc/self/ns/mnt")
	for _, verb := range []string{"kill", "start"} {
		for _, process := range []string{"node1/agent", "node1/containerd"} {
			c.MustDev(t, verb, process)
		}
	}
	if again := on("node1", "readlink /proc/self/ns/mnt"); again != agent {
		t.Errorf("new processes of the node are in %s, what runs on is in %s", again, agent)
	}
	// After a power cut the disk is as it was, and /run is empty.
	c.MustDev(t, "kill", "node1")
	c.MustDev(t, "start", "node1")
	checkResolvConf(t, c)
	if out := on("node1", "ls -d /var/log/muster-test /run/muster-test /run/systemd 2>/dev/null; true"); !strings.Contains(out, "/var/log/muster-test") || strings.Contains(out, "/run/muster-test") {
		t.Errorf("after a power cut there is\n%s", out)
	}
}

// checkResolvConf checks that node1 has the file given by --resolv-conf, not this machine's.
func checkResolvConf(t *testing.T, c *harness.Cluster) {
	t.Helper()
	want := harness.ReadFile(t, strings.TrimPrefix(harness.OwnNames(), "--resolv-conf="))
	if out, err := c.Exec(t.Context(), "node1", "cat", "/etc/resolv.conf"); err != nil || out != want {
		t.Errorf("node1 has %q, %v", out, err)
	}
}
