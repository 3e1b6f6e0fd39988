//go:build long

package released_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// TestMixedVersions upgrades a cluster of the latest release one member at a time, rolls it back, and upgrades it permanently.
// Every combination of versions must report the same problems, and finish the rollouts that the other version has begun.
func TestMixedVersions(t *testing.T) {
	old := releasedBinary(t, harness.LatestRelease())
	c := newMixedCluster(t, old)
	c.createProblems()
	c.checkProblems("the release")

	c.changeVersion(old, harness.Muster())
	c.changeVersion(harness.Muster(), old)

	for _, server := range servers {
		c.replaceServer(server, harness.Muster())
	}
	c.cluster.replaceAgent(t, harness.Muster())
	c.run("muster upgrade confirm")
	c.checkProblems("the raised feature level")
	c.createProblems()
	c.checkProblems("problems that began at the raised feature level")
	c.await(printFindings, "MissingSecret")
	c.cluster.awaitSameState(t)
}

// leases are those of the components whose version decides what is written.
var leases = []string{"kube-controller-manager", "kube-scheduler"}

// mixedCluster is a cluster whose members run a release or the version under test.
type mixedCluster struct {
	session
	// clients are the binaries of both versions.
	clients []string
}

func newMixedCluster(t *testing.T, released string) mixedCluster {
	c := newCluster(t, released, harness.OwnNames())
	c.Admin(t) // This logs the pods and events after a failure.
	return mixedCluster{
		session: session{t, c, c.Shell(t, "ROOT="+harness.Root())},
		clients: []string{released, harness.Muster()},
	}
}

// changeVersion replaces the binaries of the servers, and then that of the agent. The leader changes its version while
// rollouts are in progress.
func (c mixedCluster) changeVersion(from, to string) {
	c.Logf("changing from %s to %s", from, to)
	last := c.awaitHolder(leases[0], "")
	for _, server := range servers {
		if server != last {
			c.replaceServer(server, to)
			c.checkProblems(server + " replaced")
		}
	}
	c.moveLeases(last, to)

	rollouts := c.beginRollouts(from)
	c.cluster.stopServer(c.T, last)
	for _, lease := range leases {
		c.awaitHolder(lease, last)
	}
	c.cluster.startServer(c.T, last, from)
	c.createProblems() // The controllers and the agent now have different versions.
	rollouts.finish(from, to)
	c.checkProblems("leader replaced")

	c.replaceServer(last, to)
	c.checkProblems("all servers replaced")
	c.cluster.replaceAgent(c.T, to)
	rollouts.checkAndDelete() // The agent then has had time to report its pods.
	c.checkProblems("agent replaced")
}

func (c mixedCluster) replaceServer(server, binary string) {
	c.Helper()
	c.cluster.stopServer(c.T, server)
	c.cluster.startServer(c.T, server, binary)
}

// awaitHolder waits until a server other than except holds a Lease, and returns that server.
func (c mixedCluster) awaitHolder(lease, except string) (holder string) {
	c.Helper()
	poll.NoError(c, func() (err error) {
		holder, err = c.shell.Run(c.Context(), "kubectl get lease -n kube-system -o jsonpath={.spec.holderIdentity} "+lease)
		if err != nil || holder == "" || holder == except {
			return errors.Join(err, fmt.Errorf("the holder of %s is %q", lease, holder))
		}
		return nil
	})
	return holder
}

// moveLeases restarts other holders, which run the binary, until a server holds all leases.
func (c mixedCluster) moveLeases(server, binary string) {
	c.Helper()
	for _, lease := range leases {
		poll.True(c, server+" holds "+lease, func() bool {
			holder := c.awaitHolder(lease, "")
			if holder != server {
				c.replaceServer(holder, binary)
			}
			return holder == server
		})
	}
}
