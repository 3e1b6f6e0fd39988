//go:build long

package ssh_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

var enableUFW = machines.Unpack("ufw") + `for name in ip{,6}tables{,-save,-restore}; do ln -sf xtables-nft-multi /usr/sbin/$name; done
cp /usr/share/ufw/{ufw.conf,iptables/*.rules} /etc/ufw
ufw allow 22/tcp
ufw --force enable
`

// TestFiveMachines builds a cluster of four rented machines and one at home, with two commands.
func TestFiveMachines(t *testing.T) {
	internet := machines.NewInternet(t)
	l := newLab(t, internet.NAT(t, "203.0.113.1", laptopAddress).Site, "full")
	rent := func(name, address string) *machines.Machine {
		return l.bootAt(t, internet.Public(t, address).Site, name, address)
	}
	rent("first", "192.0.2.1")
	rent("hidden", "192.0.2.2").Must(t, drop("tcp dport 22 ip saddr != 192.0.2.9"))
	rent("third", "192.0.2.3")
	rent("jump", "192.0.2.9")
	l.configure(t, "hidden", "ProxyJump pi@jump") // k3sup#304
	docker := rent("docker", "198.51.100.1")
	docker.Must(t, enableUFW+machines.Unpack("docker")+`groupadd -f docker
sysctl -q net.ipv4.ip_forward=0
systemctl start docker
iptables -S FORWARD`, "-P FORWARD DROP")
	l.boot(t, "home")
	l.laptop.Must(t, "kubectl config set-context work --cluster work")

	begin := time.Now()
	l.succeeds(t, "init first hidden admin@third --sudo-password-file password")
	l.succeeds(t, "add docker pi@home --firewall")
	t.Logf("the two commands took %v; load average: %s", time.Since(begin).Round(time.Second), l.laptop.Must(t, "cat /proc/loadavg"))

	nodes := []string{"first", "hidden", "third", "docker", "home"}
	l.checkReady(t, nodes...)
	l.checkVoters(t, 3)
	l.laptop.Must(t, "kubectl config get-contexts work; stat -c mode=%a .kube/config", "mode=600")
	docker.Must(t, "docker ps; ufw status verbose", "deny (incoming)")
	l.checkNoValidToken(t)
	l.checkNoTraces(t)
	l.checkTraffic(t, nodes...)
}

// TestFirewalls adds servers to a server whose firewall admits only SSH.
func TestFirewalls(t *testing.T) {
	internet := machines.NewInternet(t)
	l := newLab(t, internet.NAT(t, "203.0.113.1", laptopAddress).Site, "thin")
	for i, name := range []string{"first", "second", "third"} {
		address := fmt.Sprint("192.0.2.", i+1)
		l.bootAt(t, internet.Public(t, address).Site, name, address).Must(t, enableUFW)
	}
	l.fails(t, "init first", "--firewall")
	l.succeeds(t, "init first --firewall >advice")
	l.fails(t, "add second third --role both --firewall", "--via")
	checkUnchanged(t, l.all[2:]...)
	l.succeeds(t, "add first second third --role both --firewall")
	l.laptop.Must(t, "grep '^  ssh ' advice | sh &>/dev/null")
	l.checkReady(t, "first", "second", "third")
	l.checkVoters(t, 3)
	l.checkNoValidToken(t)
	l.checkTraffic(t, "first", "second", "third")
}

// TestCloud has a server whose public address is on none of its interfaces, and whose API the laptop cannot reach.
func TestCloud(t *testing.T) {
	internet := machines.NewInternet(t)
	l := newLab(t, internet.NAT(t, "203.0.113.1", laptopAddress).Site, "thin")
	cloud := internet.OneToOne(t, "192.0.2.1", "172.31.0.5")
	l.laptop.Must(t, drop("tcp sport { 6442, 6443 }"))
	l.bootAt(t, cloud.Site, "cloud", "172.31.0.5")
	l.laptop.Must(t, "sed -i s/172.31.0.5/192.0.2.1/ .ssh/known_hosts")
	l.boot(t, "home")
	l.succeeds(t, "init pi@192.0.2.1 >advice")
	l.succeeds(t, "add home")
	l.laptop.Must(t, "grep '^  ssh ' advice | sh &>/dev/null")
	l.checkReady(t, "cloud", "home")
	l.checkTraffic(t, "cloud", "home")
}

func (l *lab) checkVoters(t *testing.T, want int) {
	t.Helper()
	l.laptop.Wait(t, fmt.Sprintf("muster member list | tee members; test $(grep -cE ' (leader|voter) ' members) = %d", want))
}

// checkTraffic starts a pod on each node, and sends a request from every pod to every pod.
func (l *lab) checkTraffic(t *testing.T, nodes ...string) {
	t.Helper()
	l.laptop.Must(t, "muster image load "+harness.Root()+"/build/images/busybox.tar")
	var responses []string
	for _, node := range nodes {
		l.laptop.Must(t, fmt.Sprintf(`kubectl run %[1]s --image busybox:latest --image-pull-policy IfNotPresent \
--overrides '{"spec": {"nodeName": "%[1]s"}}' --command -- sh -c 'cd /tmp; echo from-%[1]s >index.html; exec httpd -f -p 8000'`, node))
		responses = append(responses, "from-"+node)
	}
	l.laptop.Wait(t, "kubectl wait --for condition=Ready pods --all")
	addresses := strings.TrimSpace(l.laptop.Must(t, "kubectl get pods -o 'jsonpath={.items[*].status.podIP}'"))
	for _, node := range nodes {
		l.laptop.Wait(t, "kubectl exec "+node+" -- sh -c 'for ip in "+addresses+"; do timeout 5 wget -qO- $ip:8000; done'", responses...)
	}
}
