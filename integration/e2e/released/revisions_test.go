//go:build long

package released_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

// TestApplicationsGetRevisions upgrades a cluster of v0.5.0, the last release without records, whose applications come from
// the CLI, the dashboard and a Git source. Each step may restart only the services that it changes.
func TestApplicationsGetRevisions(t *testing.T) {
	old := releasedBinary(t, harness.Release{Commit: harness.ReleaseCommit("v0.5.0")})
	c := newApplicationCluster(t, old)
	changing := c.newApplications("changing")
	constant := c.newApplications("constant")
	changing.deploy(old, "1")
	constant.deploy(old, "1")
	c.rememberPods()

	t.Log("upgrading, and deploying at level 5")
	c.replaceBinaries(harness.Muster())
	c.expectRestarts()
	changing.expectData(1)
	changing.update(harness.Muster(), "2")
	c.expectNoRecords()

	t.Log("rolling back to the release")
	c.replaceBinaries(old)
	c.expectRestarts()
	changing.expectData(2)
	changing.update(old, "3")

	t.Log("upgrading permanently")
	c.replaceBinaries(harness.Muster())
	c.expectNoRecords()
	c.run("muster upgrade confirm")
	c.expectRestarts()
	changing.expectData(3)
	changing.update(harness.Muster(), "4")
	changing.expectRevision(1)

	t.Log("recording the state that the release has deployed")
	constant.expectData(1)
	recordUnchanged(c, constant)

	t.Log("using the release's client at level 6")
	updateWithOlderClient(c, old, changing.project, changing.up)
	updateWithOlderClient(c, old, changing.inventory, changing.apply)
	changing.push(old, "5")
	c.expectUpdate("5", changing.stack, changing.manifests)
	changing.expectData(5)
	removeWithOlderClient(c, old, changing)
}

// recordUnchanged checks that an unchanged deployment creates a revision to which the next deployment can be rolled back.
func recordUnchanged(c *applicationCluster, a *applications) {
	a.deploy(harness.Muster(), "1")
	a.expectData(1)
	c.run("muster git sync --force " + a.source)
	c.expectRestarts()
	a.expectData(2) // Like `up`, a forced sync runs the tasks again.
	a.expectRevision(1)

	a.update(harness.Muster(), "2")
	a.expectRevision(2)
	for _, updated := range a.all() {
		c.undo(updated, "1")
	}
	a.expectData(3)

	// The rollback of a Git target is a problem until its source deploys again.
	c.run("muster git sync --force " + a.source)
	c.expectUpdate("2", a.stack, a.manifests)
	c.expectNoProblems()
}

// updateWithOlderClient takes an application whose revision 1 has version 4.
func updateWithOlderClient(c *applicationCluster, old string, a application, deploy func(binary, version string)) {
	deploy(old, "5")
	c.expectUpdate("5", a)
	c.expectHistory(a, 1, "An older client has deployed")
	c.expectNoProblems()

	c.await("muster undo --dry-run "+a.arguments(), "from an older client's deployment to revision 1")
	c.undo(a, "4")
	c.expectHistory(a, 2, "")

	deploy(old, "6")
	c.expectUpdate("6", a)
	deploy(harness.Muster(), "6")
	c.expectRestarts()
	c.expectHistory(a, 3, "")
	c.expectNoProblems()
}

func removeWithOlderClient(c *applicationCluster, old string, a *applications) {
	down := " compose -f " + a.project.file() + " down"
	for i, flags := range []string{"", " --volumes --yes"} {
		a.up(harness.Muster(), "6")
		// After down, the services no longer keep the pod templates of v0.5.0, so they are a new revision.
		c.expectHistory(a.project, 3+i, "")
		c.rememberPods()
		c.run(old + down + flags)
		c.expectRestarts(a.project.services()...)
		c.expectNoProblems()
	}

	// The older client has left the record, with its passwords.
	c.run("muster" + down + " --volumes --yes")
	c.expectOutput("kubectl get configmaps,secrets -o name -n "+a.project.namespace, "configmap/kube-root-ca.crt")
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
		a.cluster.expectHistory(application, number, "")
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
