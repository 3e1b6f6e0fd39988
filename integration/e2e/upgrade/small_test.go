//go:build long

package upgrade_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

const standsBy = "grep -q upgrade-standby /proc/$(systemctl show --property=MainPID --value muster-upgrade)/cmdline"

// TestUpgradeOfASmallCluster has one server with a node, and a version that fails only on the
// other node. The binary and the units were copied to the machines, without the package.
func TestUpgradeOfASmallCluster(t *testing.T) {
	t.Parallel()
	site := machines.New(t)
	first, second := site.BootBare(t, "first", "10.0.0.1"), site.BootBare(t, "second", "10.0.0.2")
	c := &cluster{t: t, servers: []*machines.Machine{first}}
	for _, m := range []*machines.Machine{first, second} {
		m.Must(t, fmt.Sprintf("cp %s /usr/bin; cd %s/deploy/package; cp *.service /etc/systemd/system; install -Dt /etc/muster muster.yaml", harness.Muster(), harness.Root()))
	}
	first.Must(t, "systemctl start muster; muster upgrade prepare", "[muster.service]")
	second.Must(t, first.JoinScript(t)+"systemctl start muster-agent; muster upgrade prepare", "[muster-agent.service]")
	c.await(first, `[ "$(muster upgrade status | grep -v 'no upgrader' | grep -c yes)" = 2 ]`)

	standBy := func(all ...*machines.Machine) {
		for _, m := range all {
			c.await(m, standsBy)
		}
	}
	// Each of these ends the standby: a stopped service, another binary on the disk, and an order.
	standBy(second)
	second.Must(t, "systemctl stop muster-agent")
	c.await(second, "! "+standsBy)
	second.Must(t, "systemctl start muster-agent")
	standBy(first, second)
	const bring = "install -D %s /usr/libexec/muster/9.0.1/muster"
	c.run(first, fmt.Sprintf(bring, harness.Muster()))
	c.run(second, fmt.Sprintf(bring, broken(t, "9.0.1")))
	c.await(first, `[ "$(muster upgrade status | grep -c 9.0.1)" = 2 ]`)
	standBy(first, second)
	c.run(first, "! muster upgrade 9.0.1", "the API is unavailable", "first: healthy on 9.0.1", "second: version 9.0.1 failed", "was rolled back")
	c.run(second, "muster health && "+fmt.Sprintf(bring, harness.Muster()))
	c.run(first, "muster upgrade resume", "in this order: second\n", "is done")
	c.expect("9.0.1", second)
	c.run(first, "! "+standsBy) // A rollback must not depend on the new version.
	c.run(first, "muster upgrade rollback", "in this order: second, first", "is done")
	c.run(first, "muster uninstall --yes && ! systemctl is-active muster-upgrade", "inactive")
}
