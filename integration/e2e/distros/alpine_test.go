//go:build long

package distros_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// The machine hides its systemd, and Muster finds only BusyBox's programs.
func TestWithoutSystemd(t *testing.T) {
	m := machines.New(t).BootBare(t, "host", "10.0.0.1")
	m.Must(t, "rm -r /run/systemd/{system,private}; mkdir /busybox; busybox --install -s /busybox; "+identifyAs("alpine"))
	m.Must(t, fails("PATH=/busybox sh "+harness.Root()+"/deploy/package/install.sh --from /nowhere"), "On Alpine", "`muster start`")

	m.Must(t, "install "+harness.Muster()+" /usr/bin/muster")
	m.Must(t, fails("muster doctor --containerd /nowhere"), "apk add containerd", "rc-service containerd start")
	m.Must(t, "PATH=/busybox /usr/bin/muster start &>log &")
	m.Wait(t, "tail log; "+machines.Admin+"kubectl wait --for condition=Ready node/host")
	m.Must(t, "install -D /var/lib/muster/server/kubeconfig .kube/config")
	checkPod(t, m)
}
