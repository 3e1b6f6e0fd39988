//go:build long

package upgrade_test

import (
	"context"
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

const (
	released = "4b3ab64"
	patience = 5 * time.Minute
)

// cluster is of three servers and two nodes. Its commands are the new program's.
type cluster struct {
	t                   *testing.T
	servers, nodes, all []*machines.Machine
	// crashed is when a machine last did, until a write has lost its answer by that.
	crashed atomic.Pointer[time.Time]
}

// newCluster starts the released version as one would have: copied to /usr/bin, with flags in its
// units, since it reads no configuration file.
func newCluster(t *testing.T) *cluster {
	old, err := harness.Released(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	site, c := machines.New(t), &cluster{t: t}
	for i, name := range []string{"first", "second", "third", "fourth", "fifth"} {
		c.all = append(c.all, site.Boot(t, name, fmt.Sprint("10.0.0.", i+1)))
	}
	c.servers, c.nodes = c.all[:3], c.all[3:]
	t.Cleanup(c.showLogs)
	join := ""
	for i, m := range c.all {
		role := map[bool]string{true: "server", false: "agent"}[i < len(c.servers)]
		c.run(m, fmt.Sprintf(`cp --remove-destination %s /usr/bin/muster
sed -i 's|--config .*|%s|' /usr/lib/systemd/system/muster-%s.service && systemctl --no-block start muster-%[3]s`, old, join, role))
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
	return c
}

// script has `new` be the new program, and everybody the administrator.
func (c *cluster) script(text string) string {
	return fmt.Sprintf("set -o pipefail; new() { %s \"$@\"; }; [ ! -e %s ] || export KUBECONFIG=%[2]s\n%s",
		harness.Muster(), filepath.Join(c.servers[0].Dir, "home/admin"), text)
}

// run expects a script to succeed, and to print the words.
func (c *cluster) run(m *machines.Machine, script string, want ...string) string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	out, err := m.Run(ctx, "", c.script(script))
	if len(want) > 0 {
		c.t.Logf("%s %s# %s\n%s", time.Now().Format(time.TimeOnly), m.Name, script, out)
	}
	if err != nil || slices.ContainsFunc(want, func(words string) bool { return !strings.Contains(out, words) }) {
		c.t.Fatalf("%s: %s: %v, want %q\n%s", m.Name, script, err, want, out)
	}
	return out
}

func (c *cluster) crash(m *machines.Machine) {
	c.crashed.Store(new(time.Now()))
	m.Crash(c.t)
}

// await runs a script until it succeeds.
func (c *cluster) await(m *machines.Machine, script string) {
	c.t.Helper()
	c.run(m, "until { "+script+"; } >/dev/null 2>&1; do sleep 0.5; done")
}

// expect looks at the link and at the process of each machine.
func (c *cluster) expect(version string, all ...*machines.Machine) {
	c.t.Helper()
	for _, m := range all {
		c.run(m, fmt.Sprintf(`want=/usr/libexec/muster/%s/muster; ls -l /usr/bin/muster; [ "$(readlink /usr/bin/muster)" = $want ] &&
cmp $want /proc/$(cat /run/services/muster-{server,agent}.pid 2>/dev/null)/exe`, version))
	}
}

func (c *cluster) showLogs() {
	if !c.t.Failed() {
		return
	}
	for _, m := range c.all {
		out, _ := m.Run(context.Background(), "", "tail -n 15 /var/log/services/muster*.log /usr/libexec/muster/upgrader.json | cut -c -300")
		c.t.Logf("%s:\n%s", m.Name, out)
	}
}

// broken builds a version that does not work.
func broken(t *testing.T, version string) string {
	path := filepath.Join(t.TempDir(), "muster")
	if _, err := harness.Run(t.Context(), "", "go", "build", "-ldflags", "-X main.version="+version, "-o", path, "./broken"); err != nil {
		t.Fatal(err)
	}
	return path
}
