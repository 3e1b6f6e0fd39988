//go:build long

package distros_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/machines"
)

// useDNF switches to dnf, but keeps apt, as Fedora may (ansible#34014). The packages are stubs, because the machine
// already has their files. Only the disabled repository docker has containerd.
const useDNF = `rm /var/lib/dpkg/status
[ -e /usr/bin/dnf ] || ln -s dnf-3 /usr/bin/dnf
mkdir -p /etc/yum.repos.d /etc/dnf/vars
echo 10 >/etc/dnf/vars/releasever
repository() {
	printf '%s\n' "Name: $2" "Provides: $3" 'Version: 2' 'Release: 1' 'Summary: stub' 'License: none' %description %files >stub.spec
	rpmbuild --quiet -bb --define "_rpmdir /root/$1" stub.spec
	createrepo_c --quiet $1
	printf '%s\n' "[$1]" name=$1 baseurl=file:///root/$1 gpgcheck=0 enabled=$4 >/etc/yum.repos.d/$1.repo
}
repository base ca-certificates /bin/sh 1
repository docker containerd.io containerd 0
`

func TestRPM(t *testing.T) {
	m := machines.New(t).BootFresh(t, "host", "10.0.0.1")
	m.Must(t, machines.Unpack("dnf")+useDNF+identifyAs("rocky"))
	dir := release(t, "rpm", "1.0.0~rc.1")
	install := "sh " + dir + "/install.sh "

	// A download from this location would fail with another message.
	m.Must(t, fails(install+"--from /nowhere"), "/centos/docker-ce.repo", "dnf install containerd.io")
	m.Must(t, "sed -i s/enabled=0/enabled=1/ /etc/yum.repos.d/docker.repo")
	// A hardened host requires signatures, and in FIPS mode SHA-256 digests.
	m.Must(t, `printf '[main]\nlocalpkg_gpgcheck=1\n' >/etc/dnf/dnf.conf`)
	m.Must(t, fails(install), "is not signed")
	m.Must(t, "rpm --checksig -v "+dir+"/*.rpm", "Header SHA256 digest: OK", "Payload SHA256 digest: OK")
	m.Must(t, "echo [main] >/etc/dnf/dnf.conf")
	m.Must(t, install+"--set max-pods=50", "Muster is running")
	m.Must(t, "rpm -q containerd.io; stat -c %a /etc/muster/muster.yaml", "600")
	checkPod(t, m)
	m.Must(t, install, "already running")

	upgrade := installer(t, "rpm", "1.0.0")
	m.Must(t, upgrade)
	awaitVersion(t, m, "1.0.0")
	m.Must(t, "test -x /usr/libexec/muster/1.0.0-rc.1/muster; cat /etc/muster/muster.yaml", "max-pods: 50")

	m.Must(t, `dnf -q -y remove muster
test ! -e /usr/libexec/muster
test ! -L /usr/bin/muster
test ! -L /usr/bin/kubectl
test ! -e /sys/class/net/muster0
`+fails("systemctl is-active muster muster-upgrade || pgrep busybox"))

	// The data and the configuration outlast the package.
	m.Must(t, upgrade, "Muster is running")
	m.Must(t, "kubectl get service host; cat /etc/muster/muster.yaml", "max-pods: 50")
}
