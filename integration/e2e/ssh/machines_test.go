//go:build long

package ssh_test

import (
	"testing"
)

// TestClones joins virtual machines that share a hostname (k3sup#233) and the address of their default route
// (k0sctl#451, k3sup#306). Their logins print warnings (uncloud#270), and they forbid forwarding (uncloud#217).
func TestClones(t *testing.T) {
	l := newLAN(t)
	for _, name := range []string{"first", "second"} {
		m := l.boot(t, name)
		m.Must(t, `hostname raspberrypi
ip link add nat up type bridge
ip address add 10.0.2.15/24 dev nat
ip route replace default via 10.0.2.2
nft 'add table ip vm; add chain ip vm in { type nat hook prerouting priority dstnat; }; add rule ip vm in tcp dport 2222 dnat to 10.0.2.15:22'
echo 'umask 077; echo "warning: cannot change locale" >&2; printf hostname=welcome' >/home/pi/.bashrc
printf '%s\n' 'Banner /etc/os-release' 'AllowTcpForwarding no' >>/etc/ssh/sshd_config
systemctl restart ssh`)
		l.configure(t, name, "User pi", "Port 2222")
	}
	l.fails(t, "init first second", "raspberrypi", "--name")
	checkUnchanged(t, l.all[1:]...)
	l.succeeds(t, "init first")
	l.fails(t, "add second", "raspberrypi", "--name")
	checkUnchanged(t, l.all[2])
	l.succeeds(t, "add second --name second")
	l.laptop.Must(t, "kubectl get nodes -o wide", "192.168.1.1 ", "192.168.1.2 ")
	l.checkTraffic(t, "raspberrypi", "second")
}

// TestMistakes makes mistakes with two clusters, and follows the advice of each error.
func TestMistakes(t *testing.T) {
	l := newLAN(t)
	l.boot(t, "first")
	other := l.boot(t, "other")
	fresh := l.boot(t, "fresh")
	l.succeeds(t, "init other")
	l.succeeds(t, "init first")
	l.laptop.Must(t, "for context in $(kubectl config get-contexts -o name); do kubectl --context $context get nodes; done", "first ", "other ")

	t.Run("wrong version", func(t *testing.T) {
		l.laptop.Must(t, "cp -r release newer; cd newer; mv *.deb muster_99.0.0_$(dpkg --print-architecture).deb; sha256sum install.sh *.deb >SHA256SUMS")
		l.fails(t, "add fresh --from newer", "99.0.0")
		l.fails(t, "init first fresh --from newer", "99.0.0")
		checkUnchanged(t, fresh)
	})
	t.Run("another cluster", func(t *testing.T) {
		l.fails(t, "add fresh other", "another cluster")
		l.fails(t, "init fresh other", "another cluster")
		checkUnchanged(t, fresh)
		other.Must(t, "muster uninstall --yes")
		l.succeeds(t, "add other")
	})
	t.Run("half an upload", func(t *testing.T) {
		const proxy = `'ProxyCommand=sh -c "stdbuf -o0 head -c 2M | busybox nc %h %p"'`
		l.fails(t, "add fresh --ssh-option "+proxy, "upload muster_")
		l.checkNoTraces(t)
	})
	t.Run("full disk", func(t *testing.T) {
		fresh.Must(t, "mount -t tmpfs -o size=1M tmpfs /var/cache")
		l.fails(t, "add fresh", "No space left")
		fresh.Wait(t, "umount /var/cache")
	})
	t.Run("failing service", func(t *testing.T) {
		l.fails(t, "add fresh,containerd=/missing --timeout 20s", "/missing")
		l.checkNoValidToken(t)
		l.checkNoTraces(t)
		l.succeeds(t, "add fresh,containerd=/run/containerd/containerd.sock")
	})
	l.checkReady(t, "first", "other", "fresh")
}
