//go:build root && !vm

// Needs Debian's nft, which the machine of the ipvs tests does not have.

package connectivity_test

import (
	"fmt"
	"log/slog"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/connectivity"
	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

type node struct {
	*nettest.Namespace
	net      *podnetwork.Network
	stateDir string
	peer     podnetwork.Peer
}

// cluster returns two dual-stack nodes, whose pod CIDRs have five addresses for pods.
func cluster(t *testing.T, overlay string) (a, b *node) {
	nodes, members := []*node{{}, {}}, map[*nettest.Namespace]netip.Prefix{}
	for i, n := range nodes {
		n.Namespace, n.stateDir = nettest.New(t, fmt.Sprint("node", i)), t.TempDir()
		n.peer = podnetwork.Peer{
			Node: n.Name, NodeIP: netip.MustParseAddr(fmt.Sprint("192.168.77.", i+1)), PodCIDR: netip.MustParsePrefix(fmt.Sprintf("10.244.%d.0/29", i)),
			SecondIP: netip.MustParseAddr(fmt.Sprint("fd77::", i+1)), Second: netip.MustParsePrefix(fmt.Sprintf("fd00:0:0:%d::/64", i)),
		}
		// A node cannot forward IPv6 to a neighbour while its link-local address is tentative.
		if err := podnetwork.SetInside(n.Path(), map[string]string{"net.ipv6.conf.default.accept_dad": "0"}); err != nil {
			t.Fatal(err)
		}
		members[n.Namespace] = netip.PrefixFrom(n.peer.NodeIP, 24)
	}
	nettest.Switch(t, members)
	for _, n := range nodes {
		n.AddAddress(t, "eth0", netip.PrefixFrom(n.peer.SecondIP, 64))
		n.Do(t, func() (err error) {
			n.net, err = podnetwork.New(podnetwork.Config{
				PodCIDR: n.peer.PodCIDR, ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"),
				Second: podnetwork.Ranges{PodCIDR: n.peer.Second, ClusterCIDR: netip.MustParsePrefix("fd00::/56"), ServiceCIDR: netip.MustParsePrefix("fd96::/112")},
				NodeIP: n.peer.NodeIP, StateDir: n.stateDir, Overlay: overlay, Logger: slog.New(slog.DiscardHandler),
			})
			if err == nil {
				err = n.net.Setup(t.Context())
			}
			if err != nil {
				return err
			}
			return n.net.SyncPeers(t.Context(), []podnetwork.Peer{nodes[0].peer, nodes[1].peer})
		})
		for _, port := range []uint16{53, 443, 10053, 10256} {
			n.Serve(t, netip.AddrPortFrom(n.peer.Gateway(), port))
		}
	}
	return nodes[0], nodes[1]
}

func (n *node) countLinks(t *testing.T) (count int) {
	n.Do(t, func() error {
		links, err := netlink.LinkList()
		count = len(links)
		return err
	})
	return count
}

func TestRun(t *testing.T) {
	const vxlan, routes = clusternetwork.OverlayVXLAN, clusternetwork.OverlayRoutes
	for name, tc := range map[string]struct {
		overlay    string
		onPeer     bool
		hook, rule string
		// want has the reasons of the faults, whether the peer's packet arrived, and a part of the peer's error.
		want, wantPeer string
	}{
		"VXLAN works":             {vxlan, false, "input", "udp dport 9 drop", "[] true", "<nil>"},
		"routes work":             {routes, false, "input", "udp dport 8472 drop", "[] true", "<nil>"},
		"forwarding is rejected":  {vxlan, false, "forward", "reject", "[ForwardingBlocked SecondaryFamilyBlocked] false", "muster firewall"},
		"only ping is forwarded":  {vxlan, false, "forward", "meta l4proto { tcp, udp } reject", "[ForwardingBlocked SecondaryFamilyBlocked] false", "<nil>"},
		"IPv6 is not forwarded":   {vxlan, false, "forward", "meta nfproto ipv6 reject", "[SecondaryFamilyBlocked] true", "no response from fd00:0:0:1::1"},
		"input is rejected":       {vxlan, false, "input", "iifname muster0 meta nfproto ipv4 reject", "[DNSBlocked ServiceUnreachable] true", "<nil>"},
		"DNS is down":             {vxlan, false, "input", "udp dport 53 reject", "[DNSBlocked?] true", "<nil>"},
		"the server is down":      {vxlan, false, "input", "tcp dport 443 reject", "[ServiceUnreachable?] true", "<nil>"},
		"remote pods are blocked": {vxlan, false, "forward", "iifname muster-vxlan ct state new drop", "[] false", "no new connections"},
		"VXLAN is blocked":        {vxlan, true, "input", "udp dport 8472 drop", "[] false", "allow UDP 8472"},
		"pod addresses are lost":  {routes, true, "prerouting", "ip daddr 10.244.0.0/16 drop", "[] false", "one network segment"},
		"large packets are lost":  {vxlan, true, "input", "ip length gt 1460 drop", "[] true", "have 1410: set the MTU of both nodes' interfaces to 1460"},
		"ping is blocked":         {vxlan, true, "input", "ip protocol icmp drop", "[] true", connectivity.ErrNoPing.Error()},
		"INPUT is closed to pods": {vxlan, true, "input", "iifname muster-vxlan drop", "[] false", connectivity.ErrNoPing.Error()},
		"INPUT rejects IPv6":      {routes, true, "input", "ip6 saddr fd00::/56 reject", "[] true", connectivity.ErrNoPing.Error()},
		"the peer has no DNS":     {vxlan, true, "input", "udp dport 10053 reject", "[] false", "<nil>"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := cluster(t, tc.overlay)
			rules := fmt.Sprintf("add table inet fw; add chain inet fw c { type filter hook %s priority 0; }; add rule inet fw c %s", tc.hook, tc.rule)
			map[bool]*node{false: a, true: b}[tc.onPeer].Do(t, exec.CommandContext(t.Context(), "nft", rules).Run)
			links := a.countLinks(t)
			var result connectivity.Result
			a.Do(t, func() (err error) {
				result, err = connectivity.Run(t.Context(), connectivity.Config{
					StateDir: a.stateDir, Name: "example.", Peers: []podnetwork.Peer{b.peer},
					DNS: netip.AddrPortFrom(a.peer.Gateway(), 53), Service: netip.AddrPortFrom(a.peer.Gateway(), 443),
				})
				return err
			})
			var reasons []string
			for _, f := range result.Faults {
				reasons = append(reasons, f.Reason+map[bool]string{true: "?"}[f.Uncertain])
			}
			peer := result.Peers[0]
			if got := fmt.Sprint(reasons, peer.Incoming); got != tc.want || !strings.Contains(fmt.Sprint(peer.Err), tc.wantPeer) {
				t.Errorf("got %s and %v, want %s and %s", got, peer.Err, tc.want, tc.wantPeer)
			}
			if left := a.countLinks(t) - links; left != 0 {
				t.Errorf("%d links are left", left)
			}
		})
	}
}

func TestPodsTakePrecedenceOverTestPods(t *testing.T) {
	a, _ := cluster(t, clusternetwork.OverlayVXLAN)
	var first, second *podnetwork.TestPod
	for _, pod := range []**podnetwork.TestPod{&first, &second} {
		a.Do(t, func() (err error) {
			*pod, err = podnetwork.AttachTestPod(a.stateDir, false)
			return err
		})
		defer a.Do(t, func() error { (*pod).Close(); return nil })
	}
	if first.Addresses[0] == second.Addresses[0] {
		t.Errorf("both test pods have %s", first.Addresses[0])
	}
	for i := range 5 {
		pod := nettest.New(t, fmt.Sprint("pod", i))
		a.Do(t, func() error {
			_, err := a.net.Attach(t.Context(), pod.Name, pod.Path(), nil)
			if first.Displaced() != (i == 4) || second.Displaced() != (i >= 3) {
				t.Errorf("after %d pods, the test pods are displaced: %t, %t", i+1, first.Displaced(), second.Displaced())
			}
			return err
		})
	}
	if err := a.Try(func() error { _, err := podnetwork.AttachTestPod(a.stateDir, false); return err }); err == nil {
		t.Error("a test pod was attached to a full node")
	}
}
