//go:build long

package upgrade_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// TestUpgradeOfASmallCluster has one server, with a node beside it, and a version that fails on the
// other node only. The units are the package's.
func TestUpgradeOfASmallCluster(t *testing.T) {
	site := machines.New(t)
	first, second := site.Boot(t, "first", "10.0.0.1"), site.Boot(t, "second", "10.0.0.2")
	c := &cluster{t: t, servers: []*machines.Machine{first}, all: []*machines.Machine{first, second}}
	t.Cleanup(c.showLogs)
	copied := "cp --remove-destination " + harness.Muster() + " /usr/bin/muster && "
	c.run(first, copied+"systemctl start muster && muster upgrade prepare", "[muster.service]")
	token := strings.TrimSpace(c.run(first, "muster token create 2>/dev/null"))
	c.run(second, copied+"echo 'join: "+token+"' >>/etc/muster/muster.yaml && systemctl start muster-agent && muster upgrade prepare", "[muster-agent.service]")
	c.await(first, `[ "$(muster upgrade status | grep -v 'no upgrader' | grep -c yes)" = 2 ]`)

	const bring = "install -D %s /usr/libexec/muster/9.0.1/muster"
	c.run(first, fmt.Sprintf(bring, harness.Muster()))
	c.run(second, fmt.Sprintf(bring, broken(t, "9.0.1")))
	c.await(first, `[ "$(muster upgrade status | grep -c 9.0.1)" = 2 ]`)
	c.run(first, "! muster upgrade 9.0.1", "the API pauses", "first: is healthy with 9.0.1", "second: version 9.0.1 failed", "went back")
	c.run(second, "muster health && "+fmt.Sprintf(bring, harness.Muster()))
	c.run(first, "muster upgrade resume", "in this order: second\n", "is done")
	c.expect("9.0.1", second)
	c.run(first, "muster upgrade rollback", "in this order: second, first", "is done")
	c.run(first, "muster uninstall --yes && ! systemctl is-active muster-upgrade", "inactive")
}
