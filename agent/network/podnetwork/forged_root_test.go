//go:build root && !vm

package podnetwork_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

func hardwareOf(t *testing.T, pod *nettest.Namespace) string {
	return strings.Fields(pod.Shell(t, "ip -brief link show eth0"))[2]
}

// NetworkPolicies are enforced where the node routes, so a frame must not go straight to a neighbour.
func TestPodSendsOnlyToItsNode(t *testing.T) {
	n, forger, _ := neighbours(t)
	for _, victim := range []netip.Addr{n.podIP, n.podIPv6} {
		box := newInbox(t, n.pod, netip.AddrPortFrom(victim, 9000))
		forger.Shell(t, fmt.Sprintf("ip route add %s dev eth0", victim))
		for _, hardware := range []string{hardwareOf(t, n.pod), "ff:ff:ff:ff:ff:ff"} {
			forger.Shell(t, fmt.Sprintf("ip neighbour replace %s lladdr %s dev eth0", victim, hardware))
			box.wantDropped(t, "to "+hardware, forger, netip.Addr{})
		}
	}
}

func TestPodCannotTakeANeighboursTraffic(t *testing.T) {
	n, forger, _ := neighbours(t)
	victim := hardwareOf(t, n.pod)
	n.pod.Shell(t, "ip link set eth0 down")
	n.Shell(t, "ip neighbour flush dev muster0")
	for _, address := range []netip.Addr{n.podIP, n.podIPv6} {
		forger.AddAddress(t, "eth0", netip.PrefixFrom(address, address.BitLen()))
		newInbox(t, forger, netip.AddrPortFrom(address, 9000)).wantDropped(t, "after claiming the address", n.Namespace, netip.Addr{})
	}
	if learned := n.Shell(t, "ip neighbour show dev muster0"); strings.Contains(learned, hardwareOf(t, forger)) {
		t.Errorf("the node believes the forger:\n%s", learned)
	}
	forger.Shell(t, "ip link set eth0 address "+victim)
	send(t, forger, netip.Addr{}, netip.AddrPortFrom(n.peer.Gateway(), 9000), "from the neighbour's MAC address")
	if learned := n.Shell(t, "bridge fdb show br muster0"); strings.Contains(learned, victim) {
		t.Errorf("the bridge has learned the forged MAC address:\n%s", learned)
	}
}

// tunnelTo sends the packets for a pod through a VXLAN interface like Muster's.
func tunnelTo(t *testing.T, from *nettest.Namespace, to *member, device string, remote netip.Addr) {
	t.Helper()
	var id, udpPort int
	var hardware string
	details := to.Shell(t, "ip -d link show "+device)
	for format, value := range map[string]any{"vxlan id %d": &id, "dstport %d": &udpPort, "link/ether %s": &hardware} {
		word, _, _ := strings.Cut(format, " %")
		if _, err := fmt.Sscanf(details[strings.Index(details, word):], format, value); err != nil {
			t.Fatal(details, err)
		}
	}
	from.Shell(t, fmt.Sprintf(`ip link del trial 2>/dev/null || true; ip link add trial up type vxlan id %d remote %s dstport %d
		ip address add 198.51.100.7/32 dev trial; ip route replace %s dev trial; ip neighbour add %[4]s lladdr %s dev trial`,
		id, remote, udpPort, to.podIP, hardware))
}

func TestOnlyNodesSendVXLAN(t *testing.T) {
	t.Parallel()
	m, outside := newMesh(t, false, clusternetwork.OverlayVXLAN, 2)
	a, b := m[0], m[1]
	m.wantConnected(t)
	a.Shell(t, "ip route add default via 192.168.77.9")
	box := newInbox(t, a.pod, netip.AddrPortFrom(a.podIP, 9000))
	for _, device := range []string{podnetwork.VXLANDevice, podnetwork.ClientsDevice} {
		for _, from := range []*nettest.Namespace{outside, b.pod} {
			tunnelTo(t, from, a, device, a.peer.NodeIP)
			box.wantDropped(t, device+" from "+from.Name, from, netip.Addr{})
		}
	}
	tunnelTo(t, b.pod, a, podnetwork.ClientsDevice, a.peer.Gateway())
	box.wantDropped(t, "the client tunnel, within the pod network", b.pod, netip.Addr{})

	tunnelTo(t, outside, a, podnetwork.VXLANDevice, a.peer.NodeIP)
	a.node.sync(t, podnetwork.Peer{Node: "joined", NodeIP: outsideIP, PodCIDR: netip.MustParsePrefix("10.244.9.0/24")})
	box.wantDelivered(t, "from a node", outside, netip.Addr{})
}
