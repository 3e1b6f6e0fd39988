//go:build long

package released_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// TestUpgradeKeepsApplications upgrades a cluster of the previous release, whose applications come from the CLI, the
// dashboard and a Git source. Each step may restart only the services that it changes.
func TestUpgradeKeepsApplications(t *testing.T) {
	old := releasedBinary(t, harness.LatestRelease())
	c := newApplicationCluster(t, old)
	a := c.newApplications("shop")
	a.deploy(old, "1")
	c.rememberPods()

	t.Log("upgrading")
	c.replaceBinaries(harness.Muster())
	c.expectRestarts()
	a.expectData(1)
	a.update(harness.Muster(), "2")
	a.expectRevision(2)

	t.Log("rolling back to the release")
	c.replaceBinaries(old)
	c.expectRestarts()
	a.expectData(2)
	a.update(old, "3")

	t.Log("upgrading permanently")
	c.replaceBinaries(harness.Muster())
	c.run("muster upgrade confirm")
	c.expectRestarts()
	a.expectData(3)
	a.update(harness.Muster(), "4")
	a.expectRevision(4)

	t.Log("returning to the revisions that the release has recorded")
	for _, updated := range a.all() {
		c.undo(updated, "3")
	}
	// The rollback of a Git target is a problem until its source deploys again.
	c.run("muster git sync --force " + a.source)
	c.expectUpdate("4", a.stack, a.manifests)

	t.Log("deploying with the release's client")
	a.update(old, "5")
	c.expectNoProblems()
}

// update deploys a version of all applications, and checks its effects.
func (a *applications) update(binary, version string) {
	a.cluster.Helper()
	a.deploy(binary, version)
	a.cluster.expectUpdate(version, a.all()...)
}

func (a *applications) expectRevision(number int) {
	a.cluster.Helper()
	for _, application := range a.all() {
		a.cluster.expectHistory(application, number)
	}
	a.cluster.expectNoProblems()
}

// expectData checks that each database has started once on its volume, and how often each task has run. Each commit that
// changes the project runs its tasks once.
func (a *applications) expectData(runs int) {
	c := a.cluster
	c.Helper()
	for _, project := range []application{a.project, a.pasted} {
		c.expectOutput(project.exec(project.backend, "cat /data/log"), "started")
	}
	const count = "for line in started migrated seeded; do grep -c $line /data/log; done"
	c.expectOutput(a.stack.exec(a.stack.backend, count), fmt.Sprintf("1\n%d\n%[1]d", runs))
}

func (c *applicationCluster) undo(a application, version string) {
	c.Helper()
	c.run("muster undo --yes " + a.arguments())
	c.expectUpdate(version, a)
}

// expectUpdate checks that only the applications' frontends have restarted, and that they have a version.
func (c *applicationCluster) expectUpdate(version string, updated ...application) {
	c.Helper()
	var frontends []string
	for _, a := range updated {
		frontends = append(frontends, a.namespace+"/"+a.frontend)
	}
	c.expectRestarts(frontends...)
	for _, a := range updated {
		c.expectOutput(a.exec(a.frontend, "echo $VERSION $PASSWORD"), version+" "+password)
	}
}
