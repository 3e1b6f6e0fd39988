//go:build root

package podnetwork_test

import (
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/ipvs"
	proxytables "github.com/musterhq/muster/agent/network/proxy/nftables"
	"github.com/musterhq/muster/agent/network/sysctl"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/testing/poll"
)

var (
	outsideIP   = netip.MustParseAddr("192.168.77.9")
	outsideIPv6 = netip.MustParseAddr("fd77::9")
)

// eachOverlay runs a test on a dual-stack cluster of two nodes, with a machine on their segment that is no member.
func eachOverlay(t *testing.T, test func(t *testing.T, m mesh, outside *nettest.Namespace)) {
	t.Parallel()
	for _, overlay := range clusternetwork.Overlays() {
		t.Run(overlay, func(t *testing.T) {
			t.Parallel()
			m, outside := newMesh(t, false, overlay, 2)
			outside.AddAddress(t, "eth0", netip.PrefixFrom(outsideIPv6, 64))
			m.wantConnected(t)
			test(t, m, outside)
		})
	}
}

// inbox shows which datagrams arrive, without needing a path for replies.
type inbox struct {
	net.PacketConn
	at netip.AddrPort
}

func newInbox(t *testing.T, in *nettest.Namespace, at netip.AddrPort) inbox {
	t.Helper()
	box := inbox{at: at}
	in.Do(t, func() (err error) {
		box.PacketConn, err = net.ListenPacket("udp", at.String())
		return err
	})
	t.Cleanup(func() { box.Close() })
	return box
}

// send sends from an address, or from the one that the route selects if source is invalid.
func send(t *testing.T, from *nettest.Namespace, source netip.Addr, to netip.AddrPort, text string) {
	t.Helper()
	from.Do(t, func() error {
		conn, err := net.DialUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(source, 0)), net.UDPAddrFromAddrPort(to))
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.Write([]byte(text))
		return err
	})
}

// has reports whether a datagram arrives within a time. It discards the datagrams before it.
func (box inbox) has(text string, within time.Duration) bool {
	buffer := make([]byte, 100)
	_ = box.SetReadDeadline(time.Now().Add(within))
	for {
		n, _, err := box.ReadFrom(buffer)
		if err != nil || string(buffer[:n]) == text {
			return err == nil
		}
	}
}

// silence is how long a test waits for a packet that must not arrive.
const silence = 300 * time.Millisecond

func (box inbox) wantDropped(t *testing.T, what string, from *nettest.Namespace, source netip.Addr) {
	t.Helper()
	send(t, from, source, box.at, what)
	if box.has(what, silence) {
		t.Errorf("%s: the packet reached %s", what, box.at)
	}
}

func (box inbox) wantDelivered(t *testing.T, what string, from *nettest.Namespace, source netip.Addr) {
	t.Helper()
	poll.True(t, what+": the packet reaches "+box.at.String(), func() bool {
		send(t, from, source, box.at, what)
		return box.has(what, silence)
	})
}

// serviceProxies returns the proxy modes that the kernel has.
func serviceProxies() map[string]func() (proxy.Applier, error) {
	logger := slog.New(slog.DiscardHandler)
	modes := map[string]func() (proxy.Applier, error){
		proxy.ModeNFTables: func() (proxy.Applier, error) { return proxytables.New(proxytables.Config{Logger: logger}) },
	}
	if _, err := os.Stat("/proc/net/ip_vs"); err == nil {
		modes[proxy.ModeIPVS] = func() (proxy.Applier, error) { return ipvs.New(ipvs.Config{Logger: logger}) }
	}
	return modes
}

// apply writes rules on a node. The result removes them.
func (n *member) apply(t *testing.T, create func() (proxy.Applier, error), rules proxy.Rules) (remove func()) {
	t.Helper()
	var applier proxy.Applier
	n.Do(t, func() (err error) {
		if applier, err = create(); err != nil {
			return err
		}
		return applier.Sync(t.Context(), rules)
	})
	return func() { n.Do(t, func() error { return applier.Cleanup(t.Context()) }) }
}

func TestOnlyPublishedAddressesAreReachable(t *testing.T) {
	eachOverlay(t, func(t *testing.T, m mesh, outside *nettest.Namespace) {
		a, b := m[0], m[1]
		outside.Shell(t, "ip route add 10.0.0.0/8 via 192.168.77.1; ip route add fd00::/16 via fd77::1")
		var closed []inbox
		for in, addresses := range map[*nettest.Namespace][]netip.Addr{a.pod: {a.podIP, a.podIPv6}, b.pod: {b.podIP}, a.Namespace: {a.peer.Gateway()}} {
			for _, address := range addresses {
				closed = append(closed, newInbox(t, in, netip.AddrPortFrom(address, 9000)))
			}
		}
		for _, box := range closed {
			box.wantDropped(t, "by a route", outside, netip.Addr{})
		}
		rules := proxy.Rules{NodeAddresses: []netip.Addr{a.peer.NodeIP}, ClusterCIDR: a.cfg.ClusterCIDR, ServiceCIDR: a.cfg.ServiceCIDR, Services: []proxy.Service{{
			Name: "default/web", Protocol: proxy.TCP, ClusterIP: netip.MustParseAddr("10.96.0.20"), Port: 80, NodePort: 30080,
			Endpoints: []netip.AddrPort{netip.AddrPortFrom(b.podIP, port)},
		}}}
		clusterIP := netip.MustParseAddrPort("10.96.0.20:80")
		for mode, create := range serviceProxies() {
			remove := a.apply(t, create, rules)
			if _, err := outside.Ask("tcp", netip.AddrPortFrom(a.peer.NodeIP, 30080), poll.Limit); err != nil {
				t.Errorf("%s: the node port: %v", mode, err)
			}
			if _, err := outside.Ask("tcp", clusterIP, silence); err == nil {
				t.Errorf("%s: the cluster IP responded", mode)
			}
			a.net.Trust([]netip.Prefix{netip.MustParsePrefix("192.168.77.9/32"), netip.MustParsePrefix("fd77::/64")})
			m.sync(t)
			if _, err := outside.Ask("tcp", clusterIP, poll.Limit); err != nil {
				t.Errorf("%s: the cluster IP, from a trusted network: %v", mode, err)
			}
			reach(t, outside, a.podIP, outsideIP)
			reach(t, outside, a.podIPv6, outsideIPv6)
			a.net.Trust(nil)
			m.sync(t)
			remove()
		}
	})
}

func TestOutsiderCannotPassForAPod(t *testing.T) {
	eachOverlay(t, func(t *testing.T, m mesh, outside *nettest.Namespace) {
		a := m[0]
		outside.Shell(t, "ip address add 10.244.77.7/32 dev lo; ip address add 10.96.0.7/32 dev lo; ip link set lo up")
		a.Shell(t, "ip route add default via 192.168.77.9")
		box := newInbox(t, a.Namespace, netip.AddrPortFrom(a.peer.NodeIP, 9000))
		box.wantDelivered(t, "from its own address", outside, outsideIP)
		box.wantDropped(t, "from a pod IP", outside, netip.MustParseAddr("10.244.77.7"))
		box.wantDropped(t, "from a cluster IP", outside, netip.MustParseAddr("10.96.0.7"))
	})
}

func TestHealthPortsAreNotPublic(t *testing.T) {
	t.Parallel()
	for _, number := range []uint16{podnetwork.HealthPort, 30578} {
		checkHealthPort(t, number)
	}
}

func checkHealthPort(t *testing.T, number uint16) {
	m, outside := newMesh(t, false, clusternetwork.OverlayVXLAN, 1)
	a, health := m[0], netip.AddrPortFrom(m[0].peer.NodeIP, number)
	a.net.GuardHealthPorts([]uint16{30578})
	m.sync(t)
	a.Serve(t, health)
	if _, err := outside.Ask("tcp", health, poll.Limit); err != nil {
		t.Errorf("from a private address: %v", err)
	}
	outside.Shell(t, "ip address add 198.51.100.7/32 dev eth0; ip route add 192.168.77.1 dev eth0 src 198.51.100.7")
	a.Shell(t, "ip route add default via 192.168.77.9")
	if _, err := outside.Ask("tcp", health, silence); err == nil {
		t.Error("the port responded to a public address")
	}
	a.net.Trust([]netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")})
	m.sync(t)
	if _, err := outside.Ask("tcp", health, poll.Limit); err != nil {
		t.Errorf("from a trusted address: %v", err)
	}
}

func TestNodeDoesNotRouteIntoItsPrivateNetwork(t *testing.T) {
	t.Parallel()
	for wasRouter, check := range map[string]func(inbox, *testing.T, string, *nettest.Namespace, netip.Addr){"0": inbox.wantDropped, "1": inbox.wantDelivered} {
		m, private := newMesh(t, false, clusternetwork.OverlayVXLAN, 1)
		a, neighbour := m[0], nettest.New(t, "neighbour")
		nettest.Veth(t, a.Namespace, "wan0", neighbour, "eth0")
		neighbour.Shell(t, "ip address add 203.0.113.50/24 dev eth0; ip route add default via 203.0.113.1")
		private.Shell(t, "ip route add default via 192.168.77.1")
		a.Shell(t, "ip address add 203.0.113.1/24 dev wan0; ip route add default via 203.0.113.50; echo "+wasRouter+" >/proc/sys/net/ipv4/ip_forward")
		a.cfg.Sysctls = sysctl.Journal{Path: filepath.Join(t.TempDir(), "sysctls")}
		a.restart(t, clusternetwork.OverlayVXLAN)
		m.sync(t)
		check(newInbox(t, private, netip.AddrPortFrom(outsideIP, 9000)), t, "ip_forward was "+wasRouter, neighbour, netip.Addr{})
	}
}

func TestStrictReversePathFilterStays(t *testing.T) {
	eachOverlay(t, func(t *testing.T, m mesh, _ *nettest.Namespace) {
		const filter = "/proc/sys/net/ipv4/conf/all/rp_filter"
		for _, n := range m {
			n.Shell(t, "echo 1 >"+filter)
			n.restart(t, n.cfg.Overlay)
		}
		m.sync(t)
		m.wantConnected(t)
		m[1].Serve(t, netip.AddrPortFrom(m[1].peer.NodeIP, port))
		openEcho(t, m[0].pod, m[1].peer.NodeIP)()
		if got := m[0].Shell(t, "cat "+filter); got != "1\n" {
			t.Errorf("rp_filter is %q", got)
		}
	})
}

func TestRestartKeepsThePeersUntilTheyAreKnown(t *testing.T) {
	eachOverlay(t, func(t *testing.T, m mesh, _ *nettest.Namespace) {
		m[0].restart(t, m[0].cfg.Overlay)
		m[0].Do(t, func() error { return m[0].net.Repair(t.Context()) })
		m.wantConnected(t)
	})
}

func TestProcessAtTheNodesAddressReachesRemotePods(t *testing.T) {
	eachOverlay(t, func(t *testing.T, m mesh, _ *nettest.Namespace) {
		dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(m[0].peer.NodeIP, 0)), Timeout: poll.Limit}
		m[0].Do(t, func() error {
			conn, err := dialer.Dial("tcp", netip.AddrPortFrom(m[1].podIP, port).String())
			if err != nil {
				return err
			}
			return conn.Close()
		})
	})
}
