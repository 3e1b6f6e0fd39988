//go:build long

package distros_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/machines"
)

func TestNeedrestart(t *testing.T) {
	m := machines.New(t).BootFresh(t, "host", "10.0.0.1")
	m.Must(t, installer(t, "deb", "1.0.0"))
	checkPod(t, m)
	// While the upgrader waits, as it does for another server, the running binary counts as deleted.
	m.Must(t, "systemctl kill --signal STOP muster-upgrade; "+installer(t, "deb", "1.0.1"))
	m.Must(t, machines.Unpack("needrestart"))

	const mainPID = "systemctl show --value -p MainPID muster"
	before := m.Must(t, mainPID)
	out := m.Must(t, "cp /usr/bin/containerd /usr/bin/new; mv /usr/bin/new /usr/bin/containerd; needrestart -l -r a")
	restarted, deferred, _ := strings.Cut(out, "being deferred")
	if m.Must(t, mainPID) != before || !strings.Contains(restarted, "containerd.service") || !strings.Contains(deferred, "muster.service") {
		t.Fatalf("needrestart must restart containerd, and defer Muster:\n%s", out)
	}
	awaitTraffic(t, &m.Shell, "host", "host")
	m.Must(t, "systemctl kill --signal CONT muster-upgrade")
	awaitVersion(t, m, "1.0.1")
}

// useRust replaces GNU's coreutils and sudo, and adds a user who may run sudo.
const useRust = `for program in /usr/lib/cargo/bin/coreutils/* /usr/lib/cargo/bin/sudo; do busybox ln -sf $program /usr/bin/; done
chmod u+s /usr/bin/sudo
echo 'tester:*:4000:4000::/tmp:/bin/sh' >>/etc/passwd
echo 'tester:*:4000:' >>/etc/group
printf '%s\n' 'Defaults secure_path=/usr/sbin:/usr/bin' 'tester ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers
printf '%s required pam_permit.so\n' auth account session >/etc/pam.d/sudo
sha256sum --version
sudo --version`

func TestRustCoreutilsAndSudo(t *testing.T) {
	const sudo = "cd /; setpriv --reuid 4000 --regid 4000 --clear-groups sudo "
	m := machines.New(t).BootFresh(t, "host", "10.0.0.1")
	t.Log(m.Must(t, machines.Unpack("rust")+useRust, "uutils", "sudo-rs"))
	dir := release(t, "deb", "1.0.0")
	m.Must(t, "cp -r "+dir+" /damaged; truncate -s -1 /damaged/*.deb")
	m.Must(t, fails(sudo+"sh /damaged/install.sh"), "does not match its checksum")
	m.Must(t, sudo+"sh "+dir+"/install.sh --set max-pods=50", "Muster is running")
	checkPod(t, m)
	m.Must(t, sudo+installer(t, "deb", "1.0.1"))
	awaitVersion(t, m, "1.0.1")
	m.Must(t, sudo+"apt-get -qq -y purge muster; test ! -e /var/lib/muster/server; test ! -e /usr/libexec/muster")
}
