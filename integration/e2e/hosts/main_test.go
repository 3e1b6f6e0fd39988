//go:build e2e

// Package hosts_test installs Muster on the kinds of hosts that users have, and checks the traffic
// between such a host and a second node. (make test-hosts)
package hosts_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

func TestMain(m *testing.M) { harness.Main(m) }

// TestBesideDocker is the row that CI runs. Building the package takes too long for CI, so the
// package's files are copied, and install.sh gets an empty package.
func TestBesideDocker(t *testing.T) {
	release := t.TempDir()
	const pack = `cd "$0"; cp "$1/deploy/package/install.sh" .; mkdir -m 755 -p empty/DEBIAN
printf '%s\n' 'Package: muster' 'Version: 1' 'Architecture: all' 'Maintainer: none' 'Description: none' >empty/DEBIAN/control
dpkg-deb --build empty muster_1_amd64.deb; sha256sum *.deb >SHA256SUMS`
	harness.MustRun(t, "sh", "-ec", pack, release, harness.Root())
	c := newCluster(t, release)
	c.onBoot = func(t testing.TB, m *machines.Machine) {
		m.Install(t, harness.Muster(), harness.Root())
		m.Must(t, "ln -s "+harness.OwnKubectl()+" /usr/bin/muster-kubectl; ln -s muster-kubectl /usr/bin/kubectl")
	}
	c.check(t, host{features: []feature{docker}})
}
