//go:build e2e

package hosts_test

import (
	"slices"
	"strings"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// host is a row of the matrix. docs/reference/requirements.md lists the rows that have passed.
type host struct {
	name string
	// guest is the architecture of a Debian 13 under QEMU. Without it, the host is a machine with
	// the kernel and the programs of the computer that runs the test.
	guest    string
	role     role
	features []feature
	// facts are parts of the output of describe, which prove that the row tests what it claims.
	facts []string
}

// role is what the host runs. An emulated CPU is too slow for a server and a node together.
type role int

const (
	serverAndNode role = iota
	node
)

// join joins a field of all features that have it.
func (h host) join(separator string, field func(feature) string) string {
	var values []string
	for _, f := range h.features {
		values = append(values, field(f))
	}
	return strings.Join(slices.DeleteFunc(values, func(value string) bool { return value == "" }), separator)
}

var hosts = []host{
	{"docker", "", serverAndNode, []feature{docker}, []string{"Debian 12", "containerd 1.6"}},
	{"ufw", "", serverAndNode, []feature{containerd2, ufw, tunnel}, []string{"Debian 12", "containerd 2."}},
	{"firewalld", "", serverAndNode, []feature{firewalld}, []string{"Debian 12", "containerd 1.6"}},
	{"13-docker-ufw", "amd64", node, []feature{docker, ufw}, []string{"Debian 13", "containerd 1.7", "cgroup v2", "ipvs"}},
	{"13-firewalld-selinux", "amd64", node, []feature{firewalld, selinux}, []string{"Debian 13", "containerd 1.7", "cgroup v2", "ipvs"}},
	{"13-arm64", "arm64", node, []feature{wireguard, tunnel, separateServer}, []string{"Debian 13", "arm64", "containerd 1.7", "cgroup v2", "ipvs"}},
}

// describe prints a line about a running node.
const describe = `. /etc/os-release
[ -e /sys/fs/cgroup/cgroup.controllers ] && cgroup=v2 || cgroup=v1
containerd=$(ctr version 2>/dev/null | awk '$1 == "Version:" {version = $2} END {print version}' | grep -oE '[0-9]+(\.[0-9]+){2}')
echo "${NAME%% *} $VERSION_ID, $(dpkg --print-architecture), Linux $(uname -r | cut -d. -f1,2), cgroup $cgroup," \
	"containerd $containerd, $(curl -fsS 127.0.0.1:10249/proxyMode)"`

// feature is what distinguishes a host from a plain Debian. All fields but name are optional.
type feature struct {
	name string
	// unpack does on a machine what a guest's image has done: it installs the programs.
	unpack string
	// kernel has arguments for a guest's kernel.
	kernel string
	// before is a script that runs on the host before install.sh.
	before string
	// firewall is whether the host needs the command muster firewall.
	firewall bool
	// options are for install.sh on both nodes, and joinOptions only for the node that joins.
	options, joinOptions string
	// works is a script that must succeed on the host while Muster runs.
	works string
	// survives is a script that must succeed on the client while Muster runs, and after muster uninstall.
	survives string
}

var (
	docker = feature{
		name:   "Docker",
		unpack: machines.Unpack("docker") + linkIPTables + "groupadd -f docker",
		// Docker sets the policy only if it is the first to enable forwarding.
		before: `sysctl -q net.ipv4.ip_forward=0; systemctl start docker
iptables -S FORWARD | grep -x -- '-P FORWARD DROP'
tar -C /usr -c bin/busybox | docker import - busybox
docker run -d -p 8000:80 busybox busybox sh -c 'mkdir -p /www/cgi-bin; cd /www
printf "#!/bin/busybox sh\necho; exec busybox wget -qO- ` + clientURL + `/install.sh" >cgi-bin/out; chmod +x cgi-bin/out
exec busybox httpd -f'`,
		// The request arrives at a published port, and the container then connects to the outside.
		survives: "curl -fsS -m 20 " + hostAddress + ":8000/cgi-bin/out | grep -c 'Install Muster'",
	}
	ufw = feature{
		name:     "ufw",
		unpack:   machines.Unpack("ufw") + linkIPTables + "cp /usr/share/ufw/{ufw.conf,iptables/*.rules} /etc/ufw",
		before:   "ufw --force enable",
		firewall: true,
		works:    "ufw status verbose | grep 'deny (incoming)'",
	}
	firewalld = feature{
		name:     "firewalld",
		unpack:   machines.Unpack("firewalld") + "systemctl mask polkit; systemctl start dbus.socket dbus",
		before:   "systemctl start firewalld",
		firewall: true,
		works:    "firewall-cmd --state",
	}
	containerd2 = feature{name: "containerd 2", unpack: "install " + built + "/containerd2/* /usr/bin"}
	selinux     = feature{name: "SELinux", kernel: "security=selinux enforcing=0", works: "getenforce | grep Permissive"}
	tunnel      = feature{
		name:        "tunnel",
		joinOptions: "--set tunnel=always",
		works:       `kubectl get nodes -o 'jsonpath={..metadata.annotations.muster\.io/tunnel}' | grep true`,
	}
	wireguard = feature{
		name:    "kernel WireGuard",
		options: "--set overlay=wireguard",
		works:   "ip -o link show type wireguard | grep muster-wg",
	}
	// separateServer starts a cluster that has only a server, and writes an object.
	separateServer = feature{
		name: "a separate server",
		works: `unshare --net bash -ec 'ip link set lo up
muster server --data-dir server --advertise-address 127.0.0.1 &>server.log &
trap "kill -9 $!; tail server.log" EXIT
until grep -q "server is ready" server.log; do sleep 2; kill -0 $!; done
until muster-kubectl --kubeconfig server/kubeconfig create configmap "stored-$RANDOM"; do kill -0 $!; done'`,
	}
)

// built has what the Makefile builds and downloads for these tests.
var built = harness.Root() + "/build/hosts"

const linkIPTables = "for name in ip{,6}tables{,-save,-restore}; do ln -sf xtables-nft-multi /usr/sbin/$name; done\n"
