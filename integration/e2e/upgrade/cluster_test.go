//go:build long

package upgrade_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

var released = harness.LatestRelease().Commit

// cluster is of three servers and two nodes. Its commands are the new program's.
type cluster struct {
	t                   *testing.T
	servers, nodes, all []*machines.Machine
	// crashed is set by a crash, until a write has lost its response.
	crashed atomic.Bool
}

// newCluster starts the previous release without its package: copied to /usr/bin, with custom units and no upgrader.
func newCluster(t *testing.T) *cluster {
	old := machines.ReleasedBinary(t, released)
	site, c := machines.New(t), &cluster{t: t}
	for i, name := range []string{"first", "second", "third", "fourth", "fifth"} {
		c.all = append(c.all, site.BootBare(t, name, fmt.Sprint("10.0.0.", i+1)))
	}
	c.servers, c.nodes = c.all[:3], c.all[3:]
	join := ""
	for i, m := range c.all {
		role := map[bool]string{true: "server", false: "agent"}[i < len(c.servers)]
		m.Must(t, fmt.Sprintf(`cp %s /usr/bin/muster
sed 's|--config .*|%s|; /^Type=notify/d; /^ExecStartPost=/d' %s/deploy/package/muster-%s.service >/etc/systemd/system/muster-%[4]s.service
systemctl enable --now muster-%[4]s`, old, join, harness.Root(), role))
		if role == "server" {
			c.await(m, "muster health")
		}
		if i == 0 {
			c.run(m, "cp /var/lib/muster/server/kubeconfig $HOME/admin")
			join = "--join " + strings.TrimSpace(c.run(m, "muster token create 2>/dev/null"))
		}
	}
	c.run(c.servers[0], "muster kubeconfig --output $HOME/all && mv $HOME/all $HOME/admin")
	c.await(c.servers[0], "kubectl wait --for condition=Ready node/fourth node/fifth")
	if taints := c.run(c.servers[0], "kubectl get nodes -o jsonpath={..taints}"); strings.Contains(taints, "disk-pressure") {
		t.Fatalf("%s starts no pods unless 10%% of the disk is free: free some space", released)
	}
	return c
}

// script has `new` be the new program, and everybody the administrator.
func (c *cluster) script(text string) string {
	return fmt.Sprintf("set -o pipefail; new() { %s \"$@\"; }; [ ! -e %s ] || export KUBECONFIG=%[2]s\n%s",
		harness.Muster(), c.servers[0].Path("/root/admin"), text)
}

// run expects a script to succeed, and to print the words. It is not bounded by poll.Limit, because
// one command may upgrade every machine. The upgrade has timeouts of its own.
func (c *cluster) run(m *machines.Machine, script string, want ...string) string {
	c.t.Helper()
	out, err := m.Run(c.t.Context(), c.script(script))
	if len(want) > 0 {
		c.t.Logf("%s %s# %s\n%s", time.Now().Format(time.TimeOnly), m.Name, script, out)
	}
	if err != nil || slices.ContainsFunc(want, func(words string) bool { return !strings.Contains(out, words) }) {
		c.t.Fatalf("%s: %s: %v, want %q\n%s", m.Name, script, err, want, out)
	}
	return out
}

func (c *cluster) crash(m *machines.Machine) {
	c.crashed.Store(true)
	m.Crash(c.t)
}

// await runs a script until it succeeds.
func (c *cluster) await(m *machines.Machine, script string) {
	c.t.Helper()
	m.Wait(c.t, c.script(script))
}

// expect looks at the link and at the process of each machine.
func (c *cluster) expect(version string, all ...*machines.Machine) {
	c.t.Helper()
	for _, m := range all {
		c.run(m, fmt.Sprintf(`want=/usr/libexec/muster/%s/muster; ls -l /usr/bin/muster; [ "$(readlink /usr/bin/muster)" = $want ] &&
cmp $want /proc/$(systemctl show --property=MainPID --value muster{,-server,-agent} | sort -n | tail -n 1)/exe`, version))
	}
}

// broken builds a version that does not work.
func broken(t *testing.T, version string) string {
	path := filepath.Join(t.TempDir(), "muster")
	harness.MustRun(t, "go", "build", "-ldflags", "-X main.version="+version, "-o", path, "./broken")
	return path
}
