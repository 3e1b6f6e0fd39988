//go:build long

package released_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/level"
)

const printContainers = "kubectl get pods -l app=whoami -o jsonpath='{.items[*].status.containerStatuses[*].containerID}'"

// newClusterBelowFloor starts the last release below the floor, with running pods.
func newClusterBelowFloor(t *testing.T) session {
	old := releasedBinary(t, harness.Releases()[level.Floor-2])
	c := newCluster(t, old)
	s := session{t, c, c.Shell(t)}
	c.deployExamples(t)
	s.expectLevel(level.Floor - 1)
	return s
}

func (s session) expectLevel(want int) {
	s.Helper()
	s.await("muster member list -o json | tr -d ' \n'", fmt.Sprintf(`"epoch":"0","level":%d,`, want))
}

// TestRollingUpgradeBelowTheFloor starts from the previous release, in a cluster whose upgrade to it was never confirmed.
func TestRollingUpgradeBelowTheFloor(t *testing.T) {
	s := newClusterBelowFloor(t)
	c, released := s.cluster, releasedBinary(t, harness.LatestRelease())
	for _, server := range servers {
		c.stopServer(t, server)
		c.startServer(t, server, released)
	}
	c.replaceAgent(t, released)
	s.expectLevel(level.Floor - 1)
	before := s.run(printContainers)

	upgradeServers(t, c, released)
	s.expectLevel(level.Floor)
	upgradeAgent(t, c, released)
	if after := s.run(printContainers); after != before {
		t.Errorf("the upgrade replaced containers %s with %s", before, after)
	}
}

// TestUpgradeWithALostOldServer follows "Upgrade from before v0.6.0" in the manual.
func TestUpgradeWithALostOldServer(t *testing.T) {
	s := newClusterBelowFloor(t)
	c := s.cluster
	before := s.run(printContainers)
	c.MustDev(t, "kill", "server3")
	for _, server := range servers[:2] {
		c.stopServer(t, server)
		harness.MustOutput(t, harness.Muster(), c.startArgs(server)...)
	}
	s.await("cat "+filepath.Join(c.Dir, "logs", "server1-server.log"), "`muster member remove server3`")
	s.await("muster status", "`muster member remove server3`")
	s.expectLevel(level.Floor - 1)

	s.run("muster member remove server3 --yes")
	s.expectLevel(level.Floor)
	s.await("muster status || true", "node1 runs an older version")
	s.run("kubectl run late --image=busybox -- sleep 1000")
	s.await("kubectl get pod late -o jsonpath='{.status.conditions[0].reason}'", "Unschedulable")

	c.replaceAgent(t, harness.Muster())
	s.await("kubectl get pod late -o jsonpath='{.status.phase}'", "Running")
	if after := s.run(printContainers); after != before {
		t.Errorf("the upgrade replaced containers %s with %s", before, after)
	}
}
