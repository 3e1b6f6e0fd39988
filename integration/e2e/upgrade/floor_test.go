//go:build long

package upgrade_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// TestUpgradeOfAnOldMachine follows the manual with the only server of a cluster that v0.5.0 has created. It first skips
// v0.6.0 and returns to the copy of the data. It then upgrades through v0.6.0 without a confirmation, and rolls back.
func TestUpgradeOfAnOldMachine(t *testing.T) {
	t.Parallel()
	old, previous := harness.ReleaseCommit("v0.5.0"), harness.ReleaseCommit("v0.6.0")
	m := machines.New(t).BootBare(t, "first", "10.0.0.1")
	m.Install(t, machines.ReleasedBinary(t, old), machines.Release(t, old))
	m.Must(t, "systemctl enable --now muster")
	m.Must(t, machines.Admin+"muster image load "+harness.Root()+`/build/images/whoami.tar
kubectl create deployment hello --image jwilder/whoami && kubectl rollout status deployment hello`)
	const printContainer = machines.Admin + "kubectl get pods -o jsonpath='{.items[*].status.containerStatuses[*].containerID}'"
	container := m.Must(t, printContainer)
	version := strings.TrimPrefix(strings.Fields(m.Must(t, harness.Muster()+" version"))[1], "v")
	expect := func(version, level string) {
		t.Helper()
		m.Wait(t, "muster health && muster version", version)
		m.Must(t, `muster member list -o json | tr -d ' \n'`, `"epoch":"0","level":`+level+",")
		m.Wait(t, printContainer, container)
		m.Wait(t, "muster upgrade status >status; grep yes status | grep -v 'no upgrader'")
	}
	switchTo := func(version string) string {
		return "ln -sfn /usr/libexec/muster/" + version + "/muster /usr/bin/muster; systemctl restart muster muster-upgrade"
	}
	expect(old, "5")
	m.Must(t, "! "+harness.Muster()+" upgrade "+version+" --from "+harness.Muster(), "Upgrade from before v0.6.0")

	m.Must(t, "install -D "+harness.Muster()+" /usr/libexec/muster/"+version+"/muster; "+switchTo(version))
	expect(version, "6")
	m.Must(t, "muster encryption status", "raft.before-level-6")
	m.Must(t, "systemctl stop muster; cd /var/lib/muster/server; rm -r raft; mv raft.before-level-6 raft; "+switchTo(old))
	expect(old, "5")

	m.Must(t, "muster upgrade "+previous+" --from "+machines.ReleasedBinary(t, previous), "is done")
	expect(previous, "5")
	m.Must(t, machines.Admin+"! "+harness.Muster()+" settings", "muster upgrade confirm")
	m.Must(t, "muster upgrade "+version+" --from "+harness.Muster(), "is done")
	expect(version, "6")
	m.Must(t, "muster upgrade rollback", "is done")
	expect(previous, "6")
}
