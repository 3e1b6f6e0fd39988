//go:build long

package ssh_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// packReleased writes the release older with a released binary. That binary's version is its commit, which dpkg rejects,
// so it gets a version of the same length.
const packReleased = `mkdir older
LC_ALL=C sed s/%[1]s/v0.5.9999/g %[2]s | install /dev/stdin older/muster
%[3]s/integration/e2e/ssh/testdata/pack older full $PWD/older/muster`

// TestReplaceReleasedServers replaces the servers of a cluster that v0.6.0 created, before and after its upgrade.
func TestReplaceReleasedServers(t *testing.T) {
	commit := harness.ReleaseCommit("v0.6.0")
	o := newOperator(t)
	old := o.rent(t, "first", "second", "third")
	fresh := o.rent(t, "fourth", "fifth")
	for _, m := range old {
		m.Must(t, writeCredentials+"/etc/s3")
	}
	o.laptop.Must(t, fmt.Sprintf(packReleased, commit, machines.ReleasedBinary(t, commit), harness.Root()))
	o.types(t, "older/muster machine init first second third --from older --set backup-to="+destination+
		" --set backup-s3-endpoint=https://s3.example.com --set backup-s3-credentials-file=/etc/s3")
	o.loadBusybox(t)
	o.deployStore(t, "plain", "first")
	o.laptop.Must(t, "muster backup key recovery.key")
	checkBackups := func() {
		t.Helper()
		o.types(t, "muster backup now", destination, "test restore succeeded")
	}

	o.types(t, "muster machine replace first fourth --yes --from older")
	o.checkStores(t, "fourth", "plain")
	checkBackups()
	o.types(t, "muster machine remove second --yes")
	o.checkReady(t, "third", "fourth")

	o.laptop.Must(t, packNewer)
	o.laptop.Wait(t, "muster upgrade status >status; ! grep 'no upgrader' status")
	o.types(t, "muster upgrade newer")
	o.types(t, "muster upgrade confirm")
	o.types(t, "muster machine add second --role both")
	old[2].Crash(t)
	o.types(t, "muster machine replace third fifth --yes")
	o.types(t, "muster machine remove fourth --yes")
	fresh[1].Must(t, "! grep backup /etc/muster/muster.yaml | grep -v '^#'")
	o.checkReady(t, "second", "fifth")
	o.checkStores(t, "", "plain")
	checkBackups()
	t.Log(o.laptop.Must(t, "muster settings"))
}
