//go:build root

package podnetwork_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// In a cluster that has IPv6 alone, machines reach each other by it, too.
func TestPodsReachEachOtherByIPv6Alone(t *testing.T) {
	for _, overlay := range []string{clusternetwork.OverlayVXLAN, clusternetwork.OverlayRoutes} {
		t.Run(overlay, func(t *testing.T) {
			outside := nettest.New(t, "outside")
			members := map[*nettest.Namespace]netip.Prefix{outside: netip.MustParsePrefix("fd77::9/64")}
			var nodes []*node
			var peers []podnetwork.Peer
			for i := range 2 {
				ns := nettest.New(t, fmt.Sprintf("node%d", i+1))
				p := podnetwork.Peer{Node: ns.Name, NodeIP: netip.MustParseAddr(fmt.Sprintf("fd77::%d", i+1)), PodCIDR: netip.MustParsePrefix(fmt.Sprintf("fd00:10:244:%d::/64", i+1))}
				members[ns], peers = netip.PrefixFrom(p.NodeIP, 64), append(peers, p)
				nodes = append(nodes, &node{Namespace: ns, cfg: podnetwork.Config{PodCIDR: p.PodCIDR,
					ClusterCIDR: netip.MustParsePrefix("fd00:10:244::/56"), ServiceCIDR: netip.MustParsePrefix("fd00:10:96::/112"),
					NodeIP: p.NodeIP, StateDir: t.TempDir(), Overlay: overlay, Logger: slog.New(slog.DiscardHandler)}})
			}
			nettest.Switch(t, members)
			pods, addrs := map[string]*nettest.Namespace{}, map[string]netip.Addr{}
			for i, n := range nodes {
				n.start(t)
				n.sync(t, peers...)
				for _, name := range []string{"1", "2"} {
					name = n.Name + "-" + name
					pods[name] = nettest.New(t, name)
					addrs[name] = n.attach(t, pods[name])
					pods[name].Serve(t, netip.AddrPortFrom(addrs[name], port))
				}
				if want := peers[i].PodCIDR.Addr().Next().Next(); addrs[n.Name+"-1"] != want {
					t.Errorf("the first pod has %s, want %s", addrs[n.Name+"-1"], want)
				}
			}
			for from := range pods {
				for to := range pods {
					reach(t, pods[from], addrs[to], addrs[from])
				}
			}
			outside.Serve(t, netip.MustParseAddrPort("[fd77::9]:8080"))
			reach(t, pods["node1-1"], netip.MustParseAddr("fd77::9"), peers[0].NodeIP)
			a := nodes[0]
			a.Do(t, func() error {
				conn, err := nftables.New()
				if err != nil {
					return err
				}
				conn.FlushRuleset()
				return errors.Join(conn.Flush(), a.net.Repair(t.Context()))
			})
			a.cfg.MTU = 1279
			if small, err := podnetwork.New(a.cfg); err != nil {
				t.Error(err)
			} else if err := a.Try(func() error { return small.Setup(t.Context()) }); err == nil || !strings.Contains(err.Error(), "raise the MTU by 1") {
				t.Errorf("with too small an MTU: %v", err)
			}
			a.cfg.MTU = 0
			a.start(t) // another process
			a.sync(t, peers...)
			if again := a.attach(t, pods["node1-2"]); again != addrs["node1-2"] {
				t.Errorf("after a restart %s, want %s", again, addrs["node1-2"])
			}
			reach(t, pods["node1-2"], netip.MustParseAddr("fd77::9"), peers[0].NodeIP)
			reach(t, pods["node1-2"], addrs["node2-1"], addrs["node1-2"])
			if overlay == clusternetwork.OverlayVXLAN {
				addIPv4(t, nodes, peers, pods)
			}
			a.sync(t, peers[0]) // the other node is gone
			if answer, err := pods["node1-1"].Ask("tcp6", netip.AddrPortFrom(addrs["node2-1"], port), 300*time.Millisecond); err == nil {
				t.Errorf("%s answered though its node is gone", answer.Server)
			}
		})
	}
}

// addIPv4 gives running pods addresses of the second family, whose packets travel by the first.
func addIPv4(t *testing.T, nodes []*node, peers []podnetwork.Peer, pods map[string]*nettest.Namespace) {
	t.Helper()
	for i, n := range nodes {
		peers[i].Second = netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 244, byte(i + 1), 0}), 24)
		n.cfg.Second = podnetwork.Ranges{PodCIDR: peers[i].Second, ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12")}
	}
	addrs := map[string]netip.Addr{}
	for _, n := range nodes {
		n.start(t)
		n.sync(t, peers...)
		name := n.Name + "-1"
		addrs[name] = n.net.SecondAddress(n.attach(t, pods[name]))
		pods[name].Serve(t, netip.AddrPortFrom(addrs[name], port))
	}
	reach(t, pods["node1-1"], addrs["node2-1"], addrs["node1-1"])
	reach(t, nodes[0].Namespace, addrs["node2-1"], netip.MustParseAddr("10.244.1.0"))
}

// Plain routes carry both families between machines that have both.
func TestRoutesOfBothFamilies(t *testing.T) {
	a, b, _, peers := cluster(t, clusternetwork.OverlayRoutes)
	for i, n := range []*node{a, b} {
		peers[i].SecondIP = netip.MustParseAddr(fmt.Sprintf("fd77::%d", i+1))
		peers[i].Second = netip.MustParsePrefix(fmt.Sprintf("fd00:10:244:%d::/64", i+1))
		n.AddAddress(t, "eth0", netip.PrefixFrom(peers[i].SecondIP, 64))
		n.cfg.Second = podnetwork.Ranges{PodCIDR: peers[i].Second,
			ClusterCIDR: netip.MustParsePrefix("fd00:10:244::/56"), ServiceCIDR: netip.MustParsePrefix("fd00:10:96::/112")}
	}
	one, two := nettest.New(t, "one"), nettest.New(t, "two")
	for _, n := range []*node{a, b} {
		n.start(t)
		n.sync(t, peers...)
	}
	first, second := a.attach(t, one), b.attach(t, two)
	for _, at := range []netip.Addr{second, b.net.SecondAddress(second)} {
		two.Serve(t, netip.AddrPortFrom(at, port))
	}
	reach(t, one, second, first)
	reach(t, one, b.net.SecondAddress(second), a.net.SecondAddress(first))
	peers[1].SecondIP = netip.Addr{} // the machine has lost it
	a.sync(t, peers...)
	reach(t, one, second, first)
	if answer, err := one.Ask("tcp6", netip.AddrPortFrom(b.net.SecondAddress(second), port), 300*time.Millisecond); err == nil {
		t.Errorf("%s answered though nothing leads there", answer.Server)
	}
}

// In a cluster with both families, the machines of which have IPv4 only.
func TestPodsReachEachOtherByIPv6(t *testing.T) {
	a, b, outside, peers := cluster(t, clusternetwork.OverlayVXLAN)
	for i, n := range []*node{a, b} {
		peers[i].Second = netip.MustParsePrefix(fmt.Sprintf("fd00:10:244:%d::/64", i+1))
		n.cfg.Second = podnetwork.Ranges{PodCIDR: peers[i].Second,
			ClusterCIDR: netip.MustParsePrefix("fd00:10:244::/56"), ServiceCIDR: netip.MustParsePrefix("fd00:10:96::/112")}
	}
	pods := map[string]*nettest.Namespace{"a1": nettest.New(t, "a1"), "a2": nettest.New(t, "a2"), "b1": nettest.New(t, "b1")}
	// One had its address before the cluster got the second family.
	a.attach(t, pods["a1"])
	for _, n := range []*node{a, b} {
		n.start(t)
		n.sync(t, peers...)
	}
	addrs := map[string]netip.Addr{}
	for name, on := range map[string]*node{"a1": a, "a2": a, "b1": b} {
		first := on.attach(t, pods[name])
		addrs[name] = on.net.SecondAddress(first)
		for _, at := range []netip.Addr{first, addrs[name]} {
			pods[name].Serve(t, netip.AddrPortFrom(at, port))
		}
	}
	if want := netip.MustParseAddr("fd00:10:244:1::2"); addrs["a1"] != want {
		t.Errorf("the first pod has %s, want %s", addrs["a1"], want)
	}
	for from := range pods {
		for to := range pods {
			reach(t, pods[from], addrs[to], addrs[from])
		}
	}
	reach(t, a.Namespace, addrs["a1"], netip.MustParseAddr("fd00:10:244:1::1"))
	reach(t, a.Namespace, addrs["b1"], netip.MustParseAddr("fd00:10:244:1:ffff:ffff:ffff:ffff"))

	a.AddAddress(t, "eth0", netip.MustParsePrefix("fd77::1/64"))
	outside.AddAddress(t, "eth0", netip.MustParsePrefix("fd77::9/64"))
	outside.Serve(t, netip.MustParseAddrPort("[fd77::9]:8080"))
	reach(t, pods["a1"], netip.MustParseAddr("fd77::9"), netip.MustParseAddr("fd77::1"))

	for _, n := range []*node{a, b} {
		n.Do(t, func() error { return n.net.Repair(t.Context()) })
		n.sync(t, peers...)
	}
	reach(t, pods["a1"], addrs["b1"], addrs["a1"])
	a.Do(t, func() error {
		if err := podnetwork.Remove(podnetwork.DefaultBridge, a.cfg.StateDir); err != nil {
			return err
		}
		routes, err := netlink.RouteListFiltered(netlink.FAMILY_V6, &netlink.Route{Protocol: 77}, netlink.RT_FILTER_PROTOCOL)
		if len(routes) > 0 {
			t.Errorf("routes left: %v", routes)
		}
		return err
	})
}
