//go:build long

package distros_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/machines"
)

// ageContainerd changes the version that containerd reports, and keeps the original binary.
const ageContainerd = `version=$(containerd --version | grep -oE '[0-9]+(\.[0-9]+){2}' | sed -n 1p)
LC_ALL=C sed -i.original "s/${version//./\\.}/1.5.${version##*.}/g" /usr/bin/containerd`

func TestOldContainerd(t *testing.T) {
	m := machines.New(t).BootFresh(t, "host", "10.0.0.1")
	m.Must(t, ageContainerd)
	install := installer(t, "deb", "1.0.0")
	m.Must(t, fails(install+"--inspect"), "is too old")
	m.Must(t, fails(install)+"; test ! -e /usr/bin/muster", "is too old", "apt install --only-upgrade")
	m.Must(t, install+"--inspect --role server")

	// On Debian 11, the old containerd arrives as a dependency.
	m.Must(t, `mv /usr/bin/containerd /root; echo 'DPkg::Post-Invoke {"cp -n /root/containerd /usr/bin"};' >/etc/apt/apt.conf.d/containerd`)
	m.Must(t, fails(install)+"; test ! -e /var/lib/muster/server", "installing Muster and containerd", "is too old")

	// Only the agent knows which containerd is behind a configured socket.
	m.Must(t, fails(install+"--set containerd=/run/containerd/containerd.sock"), "is too old", "apt install --only-upgrade")
	m.Wait(t, hostProblem+"; kubectl get nodes", "ContainerdTooOld", "NotReady")
	m.Must(t, identifyAs("fedora"))
	m.Must(t, fails("muster doctor"), "dnf upgrade")

	m.Must(t, "mv /usr/bin/containerd{.original,}; systemctl restart containerd")
	m.Wait(t, "kubectl wait --for condition=Ready node/host")
	m.Wait(t, `test -z "$(`+hostProblem+`)"`)
}
