//go:build root

package podnetwork_test

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/wireguard/userspace"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestMain(m *testing.M) {
	userspace.MainIfRequested()
	goleak.VerifyTestMain(m)
}

type node struct {
	*nettest.Namespace
	cfg podnetwork.Config
	net *podnetwork.Network
}

func (n *node) start(t testing.TB) {
	t.Helper()
	var err error
	if n.net, err = podnetwork.New(n.cfg); err != nil {
		t.Fatal(err)
	}
	n.Do(t, func() error { return n.net.Setup(t.Context()) })
}

func (n *node) attach(t testing.TB, pod *nettest.Namespace) netip.Addr {
	t.Helper()
	var addr netip.Addr
	n.Do(t, func() (err error) {
		addr, err = n.net.Attach(t.Context(), pod.Name, pod.Path(), nil)
		return err
	})
	return addr
}

func (n *node) sync(t testing.TB, peers ...podnetwork.Peer) {
	t.Helper()
	n.Do(t, func() error { return n.net.SyncPeers(t.Context(), peers) })
}

// cluster makes two nodes that know each other and a machine outside.
func cluster(t testing.TB, overlay string) (a, b *node, outside *nettest.Namespace, peers []podnetwork.Peer) {
	t.Helper()
	outside = nettest.New(t, "outside")
	members := map[*nettest.Namespace]netip.Prefix{outside: netip.MustParsePrefix("192.168.77.9/24")}
	var nodes []*node
	for i := range 2 {
		ns := nettest.New(t, fmt.Sprintf("node%d", i+1))
		ip := netip.AddrFrom4([4]byte{192, 168, 77, byte(i + 1)})
		cidr := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 244, byte(i + 1), 0}), 24)
		members[ns] = netip.PrefixFrom(ip, 24)
		nodes = append(nodes, &node{Namespace: ns, cfg: podnetwork.Config{PodCIDR: cidr,
			ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"),
			NodeIP: ip, StateDir: t.TempDir(), Overlay: overlay, Logger: slog.New(slog.DiscardHandler)}})
		peers = append(peers, podnetwork.Peer{Node: ns.Name, NodeIP: ip, PodCIDR: cidr})
	}
	nettest.Switch(t, members)
	for _, n := range nodes {
		n.start(t)
		n.sync(t, peers...)
	}
	return nodes[0], nodes[1], outside, peers
}

const port = 8080

// reach makes a request and wants the answer to have come from pod to address.
func reach(t *testing.T, from *nettest.Namespace, to, client netip.Addr) {
	t.Helper()
	answer, err := from.Ask("tcp", netip.AddrPortFrom(to, port), poll.Limit)
	if err != nil {
		t.Fatalf("from %s to %s: %v", from.Name, to, err)
	}
	if answer.Client.Addr() != client {
		t.Errorf("%s saw the client %s, want %s", to, answer.Client.Addr(), client)
	}
}

func TestPodsReachEachOther(t *testing.T) {
	for _, overlay := range []string{clusternetwork.OverlayVXLAN, clusternetwork.OverlayRoutes} {
		t.Run(overlay, func(t *testing.T) {
			a, b, outside, peers := cluster(t, overlay)
			pods := map[string]*nettest.Namespace{}
			addrs := map[string]netip.Addr{}
			for name, on := range map[string]*node{"a1": a, "a2": a, "b1": b} {
				pods[name] = nettest.New(t, name)
				addrs[name] = on.attach(t, pods[name])
				pods[name].Serve(t, netip.AddrPortFrom(addrs[name], port))
			}
			for from := range pods {
				for to := range pods {
					reach(t, pods[from], addrs[to], addrs[from])
				}
			}
			gateway := netip.MustParseAddr("10.244.1.1")
			reach(t, a.Namespace, addrs["a1"], gateway)
			if overlay == clusternetwork.OverlayVXLAN {
				reach(t, a.Namespace, addrs["b1"], netip.MustParseAddr("10.244.1.0"))
			}
			outside.Serve(t, netip.MustParseAddrPort("192.168.77.9:8080"))
			reach(t, pods["a1"], netip.MustParseAddr("192.168.77.9"), a.cfg.NodeIP)
			reach(t, pods["b1"], netip.MustParseAddr("192.168.77.9"), b.cfg.NodeIP)

			a.sync(t, peers[0]) // the other node is gone
			if answer, err := pods["a1"].Ask("tcp4", netip.AddrPortFrom(addrs["b1"], port), 300*time.Millisecond); err == nil {
				t.Errorf("%s answered though its node is gone", answer.Server)
			}
			a.sync(t, peers...)
			reach(t, pods["a1"], addrs["b1"], addrs["a1"])
		})
	}
}

// A machine that has its default route from the network keeps it when it becomes a router,
// whatever device it comes by. Pods can tell it of none.
func TestRoutesFromTheNetwork(t *testing.T) {
	a, _, outside, _ := cluster(t, clusternetwork.OverlayVXLAN)
	for _, name := range []string{"wan0", "lan0"} {
		nettest.Veth(t, a.Namespace, name, outside, name)
	}
	accepts := func(device string) string { return "/proc/sys/net/ipv6/conf/" + device + "/accept_ra" }
	a.Do(t, func() error {
		wan, err := netlink.LinkByName("wan0")
		if err != nil {
			return err
		}
		advertised := &netlink.Route{LinkIndex: wan.Attrs().Index, Gw: net.ParseIP("fe80::1"), Protocol: unix.RTPROT_RA}
		if err := netlink.RouteAdd(advertised); err != nil {
			return err
		}
		return os.WriteFile(accepts(podnetwork.DefaultBridge), []byte("2"), 0) // the machine's own default
	})
	a.cfg.Second = podnetwork.Ranges{PodCIDR: netip.MustParsePrefix("fd00:10:244:1::/64"),
		ClusterCIDR: netip.MustParsePrefix("fd00:10:244::/56"), ServiceCIDR: netip.MustParsePrefix("fd00:10:96::/112")}
	a.start(t)
	a.Do(t, func() error {
		for device, want := range map[string]string{"eth0": "2", "wan0": "2", "lan0": "1", podnetwork.DefaultBridge: "0"} {
			if got, err := os.ReadFile(accepts(device)); err != nil || strings.TrimSpace(string(got)) != want {
				t.Errorf("%s accepts routes: %q, %v; want %s", device, got, err, want)
			}
		}
		return nil
	})
}

// A firewall that is loaded anew (nft -f /etc/nftables.conf) deletes all tables, and a network
// manager that restarts what it does not know.
func TestRepair(t *testing.T) {
	a, b, outside, peers := cluster(t, clusternetwork.OverlayVXLAN)
	pod, other := nettest.New(t, "pod"), nettest.New(t, "other")
	own, far := a.attach(t, pod), b.attach(t, other)
	other.Serve(t, netip.AddrPortFrom(far, port))
	outside.Serve(t, netip.MustParseAddrPort("192.168.77.9:8080"))
	a.Do(t, func() error {
		conn, err := nftables.New()
		if err != nil {
			return err
		}
		conn.FlushRuleset()
		link, errLink := netlink.LinkByName("muster-vxlan")
		return errors.Join(conn.Flush(), errLink, netlink.LinkDel(link), os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("0"), 0o600))
	})
	if answer, err := pod.Ask("tcp4", netip.MustParseAddrPort("192.168.77.9:8080"), 300*time.Millisecond); err == nil {
		t.Errorf("%s answered though nothing leads there", answer.Server)
	}
	for range 2 {
		a.Do(t, func() error { return a.net.Repair(t.Context()) })
		a.sync(t, peers...)
	}
	reach(t, pod, netip.MustParseAddr("192.168.77.9"), a.cfg.NodeIP)
	reach(t, pod, far, own)
}

// The version before deletes the table that it knows, and makes it without a guard.
func TestLoopbackStaysGuardedByOlderVersions(t *testing.T) {
	a, _, _, _ := cluster(t, clusternetwork.OverlayVXLAN)
	a.Do(t, func() error {
		conn, err := nftables.New()
		if err != nil {
			return err
		}
		conn.DelTable(&nftables.Table{Name: "muster-network", Family: nftables.TableFamilyIPv4})
		if err := conn.Flush(); err != nil {
			return err
		}
		guard := &nftables.Table{Name: "muster-loopback", Family: nftables.TableFamilyIPv4}
		rules, err := conn.GetRules(guard, &nftables.Chain{Name: "prerouting", Table: guard})
		if err == nil && len(rules) != 1 {
			err = fmt.Errorf("%d rules keep pods from the node's loopback addresses, want 1", len(rules))
		}
		return err
	})
}

func TestAttachCanBeRepeatedAndSurvivesRestart(t *testing.T) {
	a, _, _, _ := cluster(t, clusternetwork.OverlayVXLAN)
	one, two := nettest.New(t, "one"), nettest.New(t, "two")
	first := a.attach(t, one)
	one.Serve(t, netip.AddrPortFrom(first, port))
	if again := a.attach(t, one); again != first {
		t.Errorf("the second attachment gave %s, want %s", again, first)
	}
	a.start(t) // another process
	if again := a.attach(t, one); again != first {
		t.Errorf("after a restart %s, want %s", again, first)
	}
	second := a.attach(t, two)
	reach(t, two, first, second)
	got, err := a.net.Allocated()
	if want := map[string]netip.Addr{"one": first, "two": second}; err != nil || !maps.Equal(got, want) {
		t.Errorf("allocated %v, %v; want %v", got, err, want)
	}
	two.Do(t, func() error {
		link, err := netlink.LinkByName("eth0")
		if err == nil && link.Attrs().MTU != 1450 {
			err = fmt.Errorf("MTU %d, want 1450", link.Attrs().MTU)
		}
		return err
	})
	for range 2 {
		a.Do(t, func() error { return a.net.Detach(t.Context(), "two", "/nowhere") })
	}
	if got, _ := a.net.Allocated(); len(got) != 1 {
		t.Errorf("allocated %v after detaching, want one", got)
	}
	if links := a.links(t); len(links) != len([]string{"lo", "eth0", "muster0", "muster-vxlan", "pod"}) {
		t.Errorf("links after detaching: %v", links)
	}
	reach(t, a.Namespace, first, netip.MustParseAddr("10.244.1.1"))
}

func (n *node) links(t *testing.T) []string {
	t.Helper()
	var names []string
	n.Do(t, func() error {
		links, err := netlink.LinkList()
		for _, l := range links {
			names = append(names, l.Attrs().Name)
		}
		return err
	})
	return names
}

func TestCleanup(t *testing.T) {
	for _, overlay := range []string{clusternetwork.OverlayVXLAN, clusternetwork.OverlayRoutes} {
		t.Run(overlay, func(t *testing.T) {
			a, _, _, _ := cluster(t, overlay)
			a.attach(t, nettest.New(t, "pod"))
			a.Do(t, func() error {
				var others *podnetwork.OwnerError
				if err := podnetwork.Remove(podnetwork.DefaultBridge, t.TempDir()); !errors.As(err, &others) || others.StateDir != a.cfg.StateDir {
					t.Errorf("removing for another node: %v", err)
				}
				return nil
			})
			for range 2 {
				a.Do(t, func() error { return podnetwork.Remove(podnetwork.DefaultBridge, a.cfg.StateDir) })
			}
			if links := a.links(t); len(links) != 2 {
				t.Errorf("links left: %v, want lo and eth0", links)
			}
			a.Do(t, func() error {
				routes, err := netlink.RouteList(nil, netlink.FAMILY_V4)
				if err != nil {
					return err
				}
				if len(routes) != 1 {
					t.Errorf("routes left: %v", routes)
				}
				conn, err := nftables.New()
				if err != nil {
					return err
				}
				if tables, err := conn.ListTables(); err != nil || len(tables) > 0 {
					t.Errorf("tables left: %v, %v", tables, err)
				}
				return nil
			})
			if _, err := os.Stat(a.cfg.StateDir); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("its directory is left: %v", err)
			}
			a.start(t) // and again from nothing
		})
	}
}

func TestFindPath(t *testing.T) {
	a, _, outside, _ := cluster(t, clusternetwork.OverlayVXLAN)
	for _, test := range []struct {
		in *nettest.Namespace
		ip netip.Addr
		ok func(podnetwork.Path) bool
	}{
		{a.Namespace, a.cfg.NodeIP, func(p podnetwork.Path) bool { return p.Overlay == p.Room }},
		{a.Namespace, netip.Addr{}, func(p podnetwork.Path) bool { return p.Overlay == p.Room }},
		{outside, netip.MustParseAddr("192.168.77.9"), func(p podnetwork.Path) bool { return p.Overlay == 0 }},
	} {
		test.in.Do(t, func() error {
			p, err := podnetwork.FindPath(test.ip)
			if err == nil && (p.Device == "" || p.Room >= p.MTU || !test.ok(p)) {
				err = fmt.Errorf("%s: %+v", test.in.Name, p)
			}
			return err
		})
	}
}

// The device of a pod has the settings that the pod asks for, from its first attachment on.
func TestSysctlsOfThePodsDevice(t *testing.T) {
	a, _, _, _ := cluster(t, clusternetwork.OverlayRoutes)
	pod := nettest.New(t, "pod")
	set := func(value string) error {
		return a.Try(func() error {
			_, err := a.net.Attach(t.Context(), pod.Name, pod.Path(), map[string]string{"net.ipv4.conf.eth0.log_martians": value})
			return err
		})
	}
	if err := set("1"); err != nil {
		t.Fatal(err)
	}
	pod.Do(t, func() error {
		got, err := os.ReadFile("/proc/sys/net/ipv4/conf/eth0/log_martians")
		if err == nil && string(got) != "1\n" {
			t.Errorf("it is %q", got)
		}
		return err
	})
	if err := set("much"); err == nil || !strings.Contains(err.Error(), `set sysctl net.ipv4.conf.eth0.log_martians to "much"`) {
		t.Errorf("a value that is none: %v", err)
	}
}
