//go:build long

// Package upgrade_test upgrades whole machines from the released version, under load.
package upgrade_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/level"
)

// pods prints what would change if a pod or a container started again.
const pods = "kubectl get pods -o jsonpath='{.items[*].status.containerStatuses[*].containerID}'"

// trying succeeds while a server runs the version on trial.
var trying = `grep '"starts":1' /usr/libexec/muster/upgrader.json && readlink /usr/bin/muster | grep -v ` + released +
	` && systemctl is-active muster-server && [ /proc/$(systemctl show --property=MainPID --value muster-server)/exe -ef /usr/bin/muster ]`

// TestUpgrade has no write fail and no request to a Service get lost, whatever happens to the upgrade.
func TestUpgrade(t *testing.T) {
	c := newCluster(t)
	first := c.servers[0]
	version := strings.TrimPrefix(strings.Fields(c.run(first, "new version"))[1], "v")
	c.run(first, "muster image load "+harness.Root()+`/build/images/whoami.tar &&
kubectl create deployment hello --image jwilder/whoami --replicas 4 && kubectl expose deployment hello --port 80 --target-port 8000 &&
kubectl rollout status deployment hello`)
	service, before := c.run(first, "kubectl get service hello -o jsonpath={.spec.clusterIP}"), c.run(first, pods)
	var targets []target
	for _, node := range c.nodes {
		c.await(node, "curl -fm 1 http://"+service)
		targets = append(targets, target{from: node, address: service, body: regexp.MustCompile("^I'm hello-")})
	}
	end := c.load(targets...)

	c.run(first, "! new upgrade "+version, "fifth has no upgrader")
	for _, m := range c.all {
		c.run(m, "new upgrade prepare", "runs version "+released)
	}
	c.await(first, "new upgrade status >$HOME/status && ! grep 'no upgrader' $HOME/status")
	c.refusals(version)
	c.brokenVersions()
	c.byPackage(version)
	c.run(first, "new upgrade rollback", "fifth, fourth, ", "is done")
	c.expect(released, c.all...)
	c.withCrashes(version)

	end()
	if after := c.run(first, pods); after != before {
		t.Errorf("the containers were %s, and are %s", before, after)
	}
	c.run(c.servers[1], "muster upgrade confirm", fmt.Sprint("feature level ", level.Max))
	c.run(c.servers[1], "! muster upgrade rollback", "cannot roll back: the feature level was raised")

	// After a day the version in use becomes the upgrader.
	c.run(c.nodes[0], "! [ /usr/libexec/muster/upgrader -ef /usr/bin/muster ] && touch -h -d '2 days ago' /usr/bin/muster")
	c.await(c.nodes[0], "[ /proc/$(systemctl show --property=MainPID --value muster-upgrade)/exe -ef /usr/bin/muster ]")
}

// refusals are of what must not reach a machine's link.
func (c *cluster) refusals(version string) {
	first, other := c.servers[0], broken(c.t, "9.0.1")
	c.run(first, "! new upgrade 9.0.1", "does not have version 9.0.1")
	c.run(first, "! new upgrade 9.0.1 --from "+other+" --sha256 00", "file's checksum is")
	c.run(first, "! new upgrade "+version+" --only fourth", "servers are upgraded first")
	c.run(first, "! new upgrade 9.0.3 --from "+other, "the binary is version 9.0.1, not 9.0.3")
	// Who may write the ConfigMap changes the version in the order, and lets it run again.
	c.run(first, `kubectl -n kube-system get configmap muster-upgrade -o json | sed 's/9\.0\.3/`+version+`/g; s/stopped/running/' | kubectl replace -f -`)
	c.await(first, "kubectl -n kube-system get configmap muster-upgrade -o jsonpath={.data.progress} | grep 'not signed by an administrator'")
	c.run(first, "! new upgrade resume", "not signed by an administrator")
	c.expect(released, c.all...)
}

// brokenVersions get no further than one server, which goes back by itself: also when it crashes meanwhile.
func (c *cluster) brokenVersions() {
	first, second := c.servers[0], c.servers[1]
	c.run(first, "new upgrade 9.0.1 --wait=false --from "+broken(c.t, "9.0.1")+" && new upgrade abort && new upgrade status", "was aborted")
	c.await(first, "new upgrade status >$HOME/status && ! grep verifying $HOME/status")
	c.run(first, "! new upgrade resume", "keeps exiting", "was rolled back to "+released+".")
	c.expect(released, c.all...)

	c.run(first, "new upgrade 9.0.2 --timeout 20s --only second --wait=false --from "+broken(c.t, "9.0.2"))
	c.await(second, trying)
	c.crash(second)
	second.PowerOn(c.t)
	c.await(first, "new upgrade status | grep 'has stopped'")
	c.run(first, "new upgrade status", "second: version 9.0.2 failed (not healthy after 20s", "was rolled back to "+released+".")
	c.expect(released, c.all...)
	c.run(first, "new upgrade rollback", "is done")
}

// byPackage does on all machines at once what dpkg would, with the package's scripts.
func (c *cluster) byPackage(version string) {
	for i := range c.all {
		if out := c.all[len(c.all)-1-i].Install(c.t, harness.Muster(), harness.Root()); !strings.Contains(out, "when the cluster can tolerate its restart") {
			c.t.Fatalf("the package did not leave the restart to the upgrader:\n%s", out)
		}
	}
	c.await(c.servers[0], "new upgrade status | grep 'fifth .* servers are upgraded first'")
	for i := range c.all {
		c.await(c.servers[0], fmt.Sprintf(`[ "$(new upgrade status | grep -c 'healthy on %s')" -gt %d ]`, version, i))
	}
	c.expect(version, c.all...)
}

// withCrashes loses the machine that has given the order twice: in the middle of its own turn, and
// for good when the nodes are next. The program reaches the machines through the cluster.
func (c *cluster) withCrashes(version string) {
	first, second := c.servers[0], c.servers[1]
	for _, m := range c.all {
		c.run(m, "rm -r /usr/libexec/muster/"+version)
	}
	c.run(first, "new upgrade "+version+" --wait=false --from "+harness.Muster(), "is on 3 of 3 servers")
	c.await(first, trying)
	c.crash(first)
	c.run(second, "new upgrade status", "is running", "current machine: first")
	first.PowerOn(c.t)
	for i := range c.servers { // The time limit applies to each server.
		c.await(second, fmt.Sprintf("new upgrade status | grep '[%d-3] of 5 machines are done'", i+1))
	}
	c.expect(version, c.servers...)
	c.crash(first)
	c.run(second, "! muster upgrade confirm", "the upgrade is running")
	c.await(second, "muster upgrade status | grep 'is done'")
	c.expect(version, c.nodes...)
	first.PowerOn(c.t)
	c.await(first, "muster health")
	c.run(second, "muster upgrade status", "is done")
}
