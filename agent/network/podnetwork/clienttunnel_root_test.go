//go:build root

package podnetwork_test

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/nftables"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
	proxytables "github.com/musterhq/muster/agent/network/proxy/nftables"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/testing/poll"
)

// publish forwards the test's port from a node's own address to an endpoint, as proxy.WithPublished does.
func (n *member) publish(t *testing.T, at, endpoint netip.Addr) {
	t.Helper()
	rules := proxy.Rules{NodeAddresses: []netip.Addr{at}, ClusterCIDR: n.cfg.ClusterCIDR, ServiceCIDR: n.cfg.ServiceCIDR}
	if at.Is6() {
		rules.ClusterCIDR, rules.ServiceCIDR = n.cfg.Second.ClusterCIDR, n.cfg.Second.ServiceCIDR
	}
	for _, protocol := range []proxy.Protocol{proxy.TCP, proxy.UDP} {
		rules.Services = append(rules.Services, proxy.Service{
			Name: "default/web", Protocol: protocol, Port: port, External: []netip.Addr{at}, PreserveSource: true,
			Endpoints: []netip.AddrPort{netip.AddrPortFrom(endpoint, port)},
		})
	}
	n.apply(t, func() (proxy.Applier, error) {
		returnPaths := []string{podnetwork.DefaultBridge, podnetwork.ClientsDevice}
		return proxytables.NewHostPorts(proxytables.Config{IPv6: at.Is6(), ReturnPaths: returnPaths, Logger: slog.New(slog.DiscardHandler)})
	}, rules)
}

func TestPublishedPortKeepsTheClientAcrossNodes(t *testing.T) {
	eachOverlay(t, func(t *testing.T, m mesh, outside *nettest.Namespace) {
		a, b := m[0], m[1]
		for at, addresses := range map[netip.Addr]struct{ endpoint, client netip.Addr }{
			a.peer.NodeIP: {b.podIP, outsideIP}, a.peer.SecondIP: {b.podIPv6, outsideIPv6},
		} {
			a.publish(t, at, addresses.endpoint)
			for _, network := range []string{"tcp", "udp"} {
				answer, err := outside.Ask(network, netip.AddrPortFrom(at, port), poll.Limit)
				if err != nil || answer.Client.Addr() != addresses.client {
					t.Errorf("%s to %s: the pod saw %s, want %s: %v", network, at, answer.Client, addresses.client, err)
				}
			}
			for _, from := range []*nettest.Namespace{outside, a.Namespace, b.Namespace, a.pod, b.pod} {
				check := openEcho(t, from, at)
				check()
				m.sync(t)
				check()
			}
		}
	})
}

// A pod that calls its own site leaves its node with an address that the other node would otherwise pass on.
func TestNodeReachesAPublishedPortFromAnotherInterface(t *testing.T) {
	t.Parallel()
	m, _ := newMesh(t, false, clusternetwork.OverlayVXLAN, 2)
	a, b, public := m[0], m[1], netip.MustParseAddr("203.0.113.1")
	nettest.Veth(t, a.Namespace, "wan0", b.Namespace, "wan0")
	a.AddAddress(t, "wan0", netip.PrefixFrom(public, 24))
	b.peer.OtherAddresses[0] = public.Next()
	b.AddAddress(t, "wan0", netip.PrefixFrom(public.Next(), 24))
	m.sync(t)
	a.publish(t, public, b.podIP)
	openEcho(t, b.pod, public)()
}

// In an upgrade or a rollback, the table muster-network is that of another version for a moment.
func TestPublishedPortNeedsNoOtherTable(t *testing.T) {
	t.Parallel()
	m, outside := newMesh(t, false, clusternetwork.OverlayVXLAN, 2)
	a, b := m[0], m[1]
	a.publish(t, a.peer.NodeIP, b.podIP)
	a.Do(t, func() error { // The virtual machine has no nft.
		conn := new(nftables.Conn)
		conn.DelTable(&nftables.Table{Name: "muster-network", Family: nftables.TableFamilyIPv4})
		return conn.Flush()
	})
	reach(t, outside, a.peer.NodeIP, a.peer.PodCIDR.Addr())
}

func TestOlderPeerGetsAMasqueradedClient(t *testing.T) {
	t.Parallel()
	m, outside := newMesh(t, false, clusternetwork.OverlayVXLAN, 2)
	a, b := m[0], m[1]
	a.node.sync(t, b.peer)
	a.publish(t, a.peer.NodeIP, b.podIP)
	reach(t, outside, a.peer.NodeIP, a.peer.PodCIDR.Addr())
	if left := a.Shell(t, "ip link; ip rule; ip -6 rule"); strings.Contains(left, podnetwork.ClientsDevice) || strings.Contains(left, "fwmark") {
		t.Errorf("the tunnel remains without a peer:\n%s", left)
	}
}

func TestPendingPeerIsAcceptedOnBothPaths(t *testing.T) {
	t.Parallel()
	m, _ := newMesh(t, false, clusternetwork.OverlayWireGuard, 2)
	for _, pending := range [][2]bool{{true, true}, {false, true}, {false, false}} {
		for i, n := range m {
			other := m[1-i]
			p := other.peer
			p.Key, p.Overlay, p.Pending = other.key.Public(), clusternetwork.OverlayVXLAN, pending[i]
			n.node.sync(t, p)
			n.Do(t, func() error {
				if path := podnetwork.RoutedOverlay(p); (path == clusternetwork.OverlayVXLAN) != pending[i] {
					t.Errorf("pending: %t: node %s sends through %s", pending[i], n.Name, path)
				}
				return nil
			})
		}
		m.wantConnected(t)
	}
}
