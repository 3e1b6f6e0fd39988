//go:build long

package closed_test

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

var guest = flag.Bool("guest", false, "run the third node under QEMU, with IPVS and the kernel's WireGuard; needs scripts/vm/host amd64")

// The ports on which a node may respond to other machines.
var (
	published     = []string{"80", "443", "8080"}
	authenticated = map[string][]string{
		"tcp": {"6441", "6442", "6443", "6444", "6445", "6446", "7946", "7947", "10250"},
		"udp": {"6447", "6448", "7946", "7947"},
	}
)

func TestOutsidersReachOnlyWhatIsPublished(t *testing.T) {
	c := newCluster(t)
	for i := range 3 {
		name, address := c.nextMachine()
		if i == 2 && *guest {
			c.start(t, c.bootGuest(t, name, address))
			c.nodes[i].Wait(t, "curl -fsS 127.0.0.1:10249/proxyMode; ip -o link show type wireguard", "ipvs", "muster-wg")
			continue
		}
		c.start(t, &c.segment.Boot(t, name, address).Shell)
	}
	c.deploy(t)
	for _, node := range c.nodes {
		node.Must(t, "test -e /sys/class/net/muster-wg; test ! -e /sys/class/net/muster-vxlan")
		for _, outsider := range []*machines.Machine{c.neighbour, c.distant} {
			outsider.Must(t, "curl -fsS -m 30 http://"+node.Address+":8080/cgi-bin/client", "client "+outsider.Address)
			c.checkListeners(t, node, outsider)
		}
	}
	inner := c.innerAddresses(t)
	for _, node := range c.nodes {
		for _, address := range inner {
			node.Wait(t, connect(address))
		}
		c.routeThrough(t, node)
		if reached := reachable(t, c.neighbour, inner) + reachable(t, c.distant, inner); reached != "" {
			t.Errorf("through %s, an outsider reaches:\n%s", node.Name, reached)
		}
	}

	c.must(t, "muster settings set trusted-networks="+c.neighbour.Address)
	c.neighbour.WithLimitOf(c.nodes[2]).Wait(t, connect(inner[0]))
	if reached := reachable(t, c.distant, inner); reached != "" {
		t.Errorf("a host that is not trusted reaches:\n%s", reached)
	}
}

// bootGuest boots a node under QEMU, and copies Muster and its unit there.
func (c *cluster) bootGuest(t *testing.T, name, address string) *machines.Shell {
	c.neighbour.Must(t, fmt.Sprintf("mkdir www; cp %s %s/deploy/package/muster-agent.service www; systemd-run busybox httpd -f -h /root/www", harness.Muster(), harness.Root()))
	node := c.segment.BootGuest(t, name, address, "amd64")
	node.Wait(t, fmt.Sprintf(`curl -fsS -o /usr/bin/muster %[1]s/muster; chmod +x /usr/bin/muster; mkdir -p /etc/muster
curl -fsS -o /etc/systemd/system/muster-agent.service %[1]s/muster-agent.service`, c.neighbour.Address))
	return node
}

// checkListeners connects to each TCP port on which a node listens. Nothing shows whether a UDP port has dropped a packet,
// so the only other UDP port is the client tunnel's, whose filter the tests of package podnetwork cover.
func (c *cluster) checkListeners(t *testing.T, node *machines.Shell, outsider *machines.Machine) {
	t.Helper()
	var others []string
	for line := range strings.Lines(node.Must(t, "ss -Hlntu | awk '{print $1, $5}'")) {
		protocol, address, _ := strings.Cut(strings.TrimSpace(line), " ")
		host, port, _ := strings.CutLast(address, ":")
		isOutside := slices.Contains([]string{"*", "0.0.0.0", "[::]", node.Address}, host)
		switch {
		case !isOutside || slices.Contains(authenticated[protocol], port) || slices.Contains(published, port):
		case protocol == "tcp":
			others = append(others, node.Address+":"+port)
		case port != "6449":
			t.Errorf("%s listens on UDP %s", node.Name, address)
		}
	}
	if reached := reachable(t, outsider, others); reached != "" {
		t.Errorf("%s reaches:\n%s", outsider.Name, reached)
	}
	outsider.Must(t, connect(node.Address+":10250"))
}

// innerAddresses returns a cluster IP first, and then a pod, cluster DNS, the API's Service and the ingress proxies.
func (c *cluster) innerAddresses(t *testing.T) []string {
	return strings.Fields(c.must(t, `kubectl get service/web -o 'jsonpath={.spec.clusterIP}:8000 '
kubectl get pod/web -o 'jsonpath={.status.podIP}:8000 10.96.0.10:53 10.96.0.1:443 '
kubectl get pods -n muster-ingress -o 'jsonpath={range .items[*]}{.status.podIP}:10254 {end}'`))
}

// routeThrough makes both outsiders send the cluster's CIDRs to a node. For the distant host, the routers must do that too.
func (c *cluster) routeThrough(t *testing.T, node *machines.Shell) {
	c.neighbour.Must(t, "ip route replace 10.0.0.0/8 via "+node.Address)
	c.segment.Attract(t, "10.0.0.0/8", node.Address)
}

func connect(address string) string {
	return "timeout 3 bash -c '</dev/tcp/" + strings.Replace(address, ":", "/", 1) + "'"
}

// reachable returns the addresses that accept a connection, one on each line.
func reachable(t *testing.T, from *machines.Machine, addresses []string) string {
	t.Helper()
	script := ""
	for _, address := range addresses {
		script += fmt.Sprintf("{ ! %s 2>/dev/null || echo %s; } &\n", connect(address), address)
	}
	return from.Must(t, script+"wait")
}
