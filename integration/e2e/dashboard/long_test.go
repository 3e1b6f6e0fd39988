//go:build long

package dashboard_test

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// special matches the browser tests that need a dedicated cluster or environment.
const special = "@(screens|outage|nodeloss|benchmark|churn|oidc|compose|git|week|registry)"

func TestAll(t *testing.T) {
	b := newBrowser(t, 1, 2)
	b.deploy(t, "healthy", "broken")
	b.test(t, "--grep-invert", special)
}

// TestServerKilled kills the server of the page. It then repeats the main tasks, and kills the leader in each.
func TestServerKilled(t *testing.T) {
	b := newBrowser(t, 3, 2)
	b.deploy(t, "healthy", "broken")
	b.test(t, "--grep", "@outage")
	b.env = append(b.env, "KILL_LEADER=1")
	b.test(t, "--grep", "@failover")
	b.test(t, "--grep", "@nodeloss") // These tests kill the nodes of the scenario, so they run last.
}

// capture checks the screens for a state of the cluster with axe, and saves screenshots in build/screenshots.
func (b *browser) capture(t *testing.T, state string) {
	t.Run(state, func(t *testing.T) {
		b.env = append(b.env, "CLUSTER_STATE="+state, "SCREENSHOTS="+filepath.Join(harness.Root(), "build", "screenshots"))
		b.test(t, "--grep", "@screens")
	})
}

func TestScreens(t *testing.T) {
	b := newBrowser(t, 3, 2)
	b.capture(t, "empty")
	b.deploy(t, "healthy")
	b.capture(t, "healthy")

	b.deploy(t, "broken")
	b.awaitProblems(t, "CrashLoop", "Unschedulable")
	for _, member := range []string{"server3", "node2"} {
		must(b.cluster.Dev(t.Context(), "kill", member))(t)
	}
	b.awaitProblems(t, "CrashLoop", "NodeNotReady", "ServerUnreachable")
	b.capture(t, "broken")
}

func TestScreensOfLargeCluster(t *testing.T) {
	b := newBrowser(t, 1, 0)
	b.simulate(t, 40, 1500)
	b.capture(t, "busy")
}

func TestScreensOfProjects(t *testing.T) {
	b := newBrowser(t, 1, 1)
	b.deploy(t)
	b.capture(t, "projects")
}

// awaitProblems waits until `muster status` reports the causes.
func (b *browser) awaitProblems(t *testing.T, causes ...string) {
	t.Helper()
	poll.NoError(t, func() error {
		out, _ := harness.Run(t.Context(), "", harness.Muster(), "status", "-o", "json", "--kubeconfig", b.cluster.Kubeconfig())
		for _, cause := range causes {
			if !strings.Contains(out, strconv.Quote(cause)) {
				return fmt.Errorf("no problem has the cause %s: %s", cause, out)
			}
		}
		return nil
	})
}
