//go:build root

package podnetwork_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/ipvs"
	proxytables "github.com/musterhq/muster/agent/network/proxy/nftables"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/agent/network/wireguard/paths"
	"github.com/musterhq/muster/agent/network/wireguard/userspace"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/testing/poll"
)

// member is a dual-stack node with one pod, and as much of an agent as WireGuard needs.
type member struct {
	node
	peer    podnetwork.Peer
	key     wireguard.Key
	paths   *paths.Manager
	stop    func()
	pod     *nettest.Namespace
	podIP   netip.Addr
	podIPv6 netip.Addr
}

type mesh []*member

// hasKernelWireGuard is true in the VM (scripts/vm/test).
func hasKernelWireGuard(t testing.TB) bool {
	return nettest.New(t, "trial").Try(func() error {
		return netlink.LinkAdd(&netlink.Wireguard{Name: "trial"})
	}) == nil
}

func eachImplementation(t *testing.T, test func(t *testing.T, userspace bool)) {
	t.Parallel()
	t.Run("wireguard-go", func(t *testing.T) { test(t, true) })
	if hasKernelWireGuard(t) { // as in make test-vm
		t.Run("kernel", func(t *testing.T) { test(t, false) })
	}
}

func newMesh(t testing.TB, userspace bool, overlay string, size int) (m mesh, outside *nettest.Namespace) {
	outside = nettest.New(t, "outside")
	addresses := map[*nettest.Namespace]netip.Prefix{outside: netip.MustParsePrefix("192.168.77.9/24")}
	for i := 1; i <= size; i++ {
		n := &member{pod: nettest.New(t, fmt.Sprint("pod", i)), stop: func() {}}
		n.Namespace = nettest.New(t, fmt.Sprint("node", i))
		n.peer = podnetwork.Peer{
			Node: n.Name, NodeIP: netip.MustParseAddr(fmt.Sprint("192.168.77.", i)), SecondIP: netip.MustParseAddr(fmt.Sprint("fd77::", i)),
			PodCIDR: netip.MustParsePrefix(fmt.Sprintf("10.244.%d.0/24", i)), Second: netip.MustParsePrefix(fmt.Sprintf("fd00:10:244:%d::/64", i)),
		}
		n.cfg = podnetwork.Config{
			PodCIDR: n.peer.PodCIDR, ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"),
			Second: podnetwork.Ranges{PodCIDR: n.peer.Second, ClusterCIDR: netip.MustParsePrefix("fd00:10:244::/56"), ServiceCIDR: netip.MustParsePrefix("fd00:10:96::/112")},
			NodeIP: n.peer.NodeIP, StateDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler),
			PrivateKey: func() wgtypes.Key { return n.key.Private() }, Userspace: userspace,
			IsRouter: func(podUID string) bool { return podUID == "router" },
		}
		n.rotate(t)
		t.Cleanup(func() {
			n.stop()
			n.Do(t, func() error { return podnetwork.Remove(podnetwork.DefaultBridge, n.cfg.StateDir) })
		})
		m, addresses[n.Namespace] = append(m, n), netip.PrefixFrom(n.peer.NodeIP, 24)
	}
	nettest.Switch(t, addresses)
	for _, n := range m {
		n.AddAddress(t, "eth0", netip.PrefixFrom(n.peer.SecondIP, 64))
		n.restart(t, overlay)
		n.pod.Serve(t, netip.AddrPortFrom(n.podIP, port))
		n.pod.Serve(t, netip.AddrPortFrom(n.podIPv6, port))
	}
	m.sync(t)
	return m, outside
}

func (n *member) rotate(t testing.TB) {
	var err error
	if n.key, err = wireguard.NewKey(n.cfg.StateDir, n.Name); err != nil {
		t.Fatal(err)
	}
}

// restart does what a new agent process does, except for syncing the peers.
func (n *member) restart(t testing.TB, overlay string) {
	n.stop()
	n.cfg.Overlay = overlay
	n.start(t)
	n.podIP = n.attach(t, n.pod)
	n.podIPv6 = n.net.SecondAddress(n.podIP)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	if device := n.net.WireGuard(); device != nil {
		n.paths = paths.New(paths.Config{
			NodeName: n.Name, Device: device, Lock: &device.Peers, Servers: func() []string { return nil }, Logger: n.cfg.Logger,
			Dial: func(_ context.Context, address string) (net.Conn, error) {
				return n.Dial("udp", netip.MustParseAddrPort(address), time.Second)
			},
		})
		running.Go(func() { _ = n.paths.Run(ctx) })
	}
	n.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		n.net.Close()
	})
}

// sync tells each node about the others, one after the other, so that their handshakes do not cross.
func (m mesh) sync(t testing.TB) {
	var peers []podnetwork.Peer
	links := map[string]nodelink.Link{}
	for _, n := range m {
		p := n.peer
		p.HasClientTunnel = true
		p.Overlay = n.cfg.Overlay
		if p.Overlay == clusternetwork.OverlayWireGuard {
			p.Key, p.Carried = n.key.Public(), [2]netip.Addr{p.NodeIP, p.SecondIP}
			links[n.Name] = nodelink.Link{InternalIP: p.NodeIP, Key: p.Key.String()}
		}
		peers = append(peers, p)
	}
	for _, n := range m {
		n.node.sync(t, peers...)
		if n.cfg.Overlay == clusternetwork.OverlayWireGuard {
			n.paths.SetNodes(links)
			time.Sleep(50 * time.Millisecond)
		}
	}
}

func (m mesh) wantConnected(t *testing.T) {
	t.Helper()
	for _, from := range m {
		for _, to := range m {
			reach(t, from.pod, to.podIP, from.podIP)
			reach(t, from.pod, to.podIPv6, from.podIPv6)
		}
	}
}

// allowOnlyWireGuard drops what nodes send to each other outside WireGuard.
func (m mesh) allowOnlyWireGuard(t *testing.T) {
	for _, n := range m {
		n.Do(t, func() error {
			conn, err := nftables.New()
			if err != nil {
				return err
			}
			table := conn.AddTable(&nftables.Table{Name: "wire", Family: nftables.TableFamilyINet})
			chain := conn.AddChain(&nftables.Chain{Name: "out", Table: table, Type: nftables.ChainTypeFilter,
				Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityRef(200)})
			reg, accept := nft.Reg(0), []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}}
			for _, rule := range [][]expr.Any{
				nft.Exprs(nft.OutNot(reg, "eth0"), accept),
				nft.Exprs(nft.Protocol(reg), nft.Equal(reg, unix.IPPROTO_UDP), nft.DestPort(reg), nft.Equal(reg, nodelink.WireGuardPort>>8, nodelink.WireGuardPort&255), accept),
				nft.Exprs([]expr.Any{&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: reg}}, nft.Equal(reg, unix.NFPROTO_IPV4), nft.DestAddr(reg), nft.Equal(reg, 192, 168, 77, 9), accept),
				{&expr.Verdict{Kind: expr.VerdictDrop}},
			} {
				conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: rule})
			}
			return conn.Flush()
		})
	}
}

// openEcho connects to a server. The result checks that the connection still carries full-sized packets.
func openEcho(t *testing.T, from *nettest.Namespace, to netip.Addr) (check func()) {
	t.Helper()
	conn, err := from.Dial("tcp", netip.AddrPortFrom(to, port), poll.Limit)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	lines, long := bufio.NewReader(conn), strings.Repeat("x", 20_000)+"\n"
	if _, err := lines.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		_ = conn.SetDeadline(time.Now().Add(poll.Limit))
		_, _ = conn.Write([]byte(long))
		if got, err := lines.ReadString('\n'); got != long {
			t.Fatalf("from %s to %s: %d of %d bytes returned: %v", from.Name, to, len(got), len(long), err)
		}
	}
}

func mtuOf(t *testing.T, in *nettest.Namespace, device string) (mtu int) {
	in.Do(t, func() error {
		if link, err := netlink.LinkByName(device); err == nil {
			mtu = link.Attrs().MTU
		}
		return nil
	})
	return mtu
}

func TestWireGuardCarriesAllPodTraffic(t *testing.T) {
	eachImplementation(t, func(t *testing.T, userspace bool) {
		m, outside := newMesh(t, userspace, clusternetwork.OverlayWireGuard, 3)
		a, b, c := m[0], m[1], m[2]
		for _, n := range []*member{b, c} {
			n.Serve(t, netip.AddrPortFrom(n.peer.NodeIP, port))
			n.Serve(t, netip.AddrPortFrom(n.peer.SecondIP, port))
		}
		reach(t, a.Namespace, b.peer.NodeIP, a.peer.NodeIP) // The host's traffic stays outside.
		m.allowOnlyWireGuard(t)
		m.wantConnected(t)
		tunnel := a.peer.PodCIDR.Addr()
		reach(t, a.Namespace, b.podIP, tunnel)
		reach(t, a.pod, b.peer.NodeIP, tunnel)
		reach(t, a.pod, b.peer.SecondIP, netip.MustParseAddr("fd00:10:244:1:ffff:ffff:ffff:ffff"))
		openEcho(t, a.pod, b.peer.NodeIP)()
		outside.Serve(t, netip.MustParseAddrPort("192.168.77.9:8080"))
		reach(t, a.pod, netip.MustParseAddr("192.168.77.9"), a.peer.NodeIP)
		connectFrom(t, a, a.peer.NodeIP, netip.AddrPortFrom(b.podIP, port))
		wantServices(t, m, outside)
	})
}

// connectFrom connects as a host process that is bound to an address.
func connectFrom(t *testing.T, n *member, source netip.Addr, to netip.AddrPort) {
	t.Helper()
	n.Do(t, func() error {
		dialer := net.Dialer{Timeout: poll.Limit, LocalAddr: &net.TCPAddr{IP: source.AsSlice()}}
		conn, err := dialer.Dial("tcp", to.String())
		if err == nil {
			conn.Close()
		}
		return err
	})
}

// wantServices reaches a pod and a host process on the third node through Services of the second node.
func wantServices(t *testing.T, m mesh, outside *nettest.Namespace) {
	a, b, c := m[0], m[1], m[2]
	rules := proxy.Rules{NodeAddresses: []netip.Addr{b.peer.NodeIP}, ClusterCIDR: b.cfg.ClusterCIDR, ServiceCIDR: b.cfg.ServiceCIDR}
	for i, endpoint := range []netip.Addr{c.podIP, c.peer.NodeIP} {
		rules.Services = append(rules.Services, proxy.Service{Name: fmt.Sprint("default/s", i), Protocol: proxy.TCP, Port: 80, NodePort: uint16(30000 + i),
			ClusterIP: netip.AddrFrom4([4]byte{10, 96, 0, byte(20 + i)}), Endpoints: []netip.AddrPort{netip.AddrPortFrom(endpoint, port)}})
	}
	appliers := []func() (proxy.Applier, error){func() (proxy.Applier, error) { return proxytables.New(proxytables.Config{Logger: b.cfg.Logger}) }}
	if _, err := os.Stat("/proc/net/ip_vs"); err == nil {
		appliers = append(appliers, func() (proxy.Applier, error) { return ipvs.New(ipvs.Config{Logger: b.cfg.Logger}) })
	}
	otherAddress := netip.MustParsePrefix("192.168.88.2/24")
	b.AddAddress(t, "eth0", otherAddress)
	for _, create := range appliers {
		var applier proxy.Applier
		b.Do(t, func() (err error) {
			if applier, err = create(); err != nil {
				return err
			}
			return applier.Sync(t.Context(), rules)
		})
		for i, server := range []string{c.pod.Name, c.Name} {
			service, nodePort := netip.AddrPortFrom(rules.Services[i].ClusterIP, 80), netip.AddrPortFrom(b.peer.NodeIP, rules.Services[i].NodePort)
			connectFrom(t, b, otherAddress.Addr(), service)
			for from, to := range map[*nettest.Namespace]netip.AddrPort{b.pod: service, b.Namespace: service, a.pod: nodePort, c.pod: nodePort, outside: nodePort} {
				if answer, err := from.Ask("tcp", to, poll.Limit); err != nil || answer.Server != server {
					t.Fatalf("%s, from %s to %s: %+v, %v; want %s", applier.Mode(), from.Name, to, answer, err, server)
				}
			}
		}
		b.Do(t, func() error { return applier.Cleanup(t.Context()) })
	}
}

func TestSwitchToWireGuardAndBack(t *testing.T) {
	eachImplementation(t, func(t *testing.T, userspace bool) {
		for before, mtu := range map[string]int{clusternetwork.OverlayVXLAN: 1450, clusternetwork.OverlayRoutes: 1500} {
			t.Run(before, func(t *testing.T) {
				t.Parallel()
				m, _ := newMesh(t, userspace, before, 3)
				a, b, c := m[0], m[1], m[2]
				b.Serve(t, netip.AddrPortFrom(b.peer.NodeIP, port))
				checks := []func(){
					openEcho(t, a.pod, b.podIP), openEcho(t, c.pod, a.podIPv6), openEcho(t, b.pod, c.podIP),
					openEcho(t, a.Namespace, b.podIP), openEcho(t, a.pod, b.peer.NodeIP),
				}
				for _, step := range []struct {
					overlay string
					mtu     int
				}{{clusternetwork.OverlayWireGuard, 1340}, {before, mtu}} {
					for _, n := range m {
						n.restart(t, step.overlay)
						m.sync(t)
						m.wantConnected(t)
						for _, check := range checks {
							check()
						}
						if got := mtuOf(t, n.pod, "eth0"); got != step.mtu {
							t.Errorf("with %s the running pod's MTU is %d, want %d", step.overlay, got, step.mtu)
						}
					}
					if vxlan, wg := mtuOf(t, a.Namespace, "muster-vxlan") > 0, mtuOf(t, a.Namespace, wireguard.Interface) > 0; vxlan != (step.overlay == clusternetwork.OverlayVXLAN) || wg != (step.overlay == clusternetwork.OverlayWireGuard) {
						t.Errorf("with %s the interfaces are %v", step.overlay, a.links(t))
					}
				}
			})
		}
	})
}

func TestWireGuardSurvives(t *testing.T) {
	eachImplementation(t, func(t *testing.T, userspace bool) {
		m, _ := newMesh(t, userspace, clusternetwork.OverlayWireGuard, 2)
		a, b := m[0], m[1]
		m.allowOnlyWireGuard(t)
		check := openEcho(t, a.pod, b.podIP)
		repair := func() {
			a.Do(t, func() error { return a.net.Repair(t.Context()) })
			m.sync(t)
			check()
		}

		a.stop() // the agent
		check()
		a.restart(t, clusternetwork.OverlayWireGuard)
		m.sync(t)
		check()

		retired := b.key.Public()
		b.rotate(t)
		m.sync(t)
		check()
		if state, err := a.net.WireGuard().Get(); err != nil || slices.ContainsFunc(state.Peers, func(p wgtypes.Peer) bool { return p.PublicKey == retired }) {
			t.Errorf("the previous key is still accepted (%v)", err)
		}

		if userspace {
			if err := unix.Kill(helperOf(t, a), unix.SIGKILL); err != nil {
				t.Fatal(err)
			}
			<-a.net.WireGuard().Exited()
			repair()
			wantUpgrade(t, m)
			check()
		}

		a.Do(t, func() error {
			conn, err := nftables.New()
			if err != nil {
				return err
			}
			conn.DelTable(&nftables.Table{Name: "muster-wireguard", Family: nftables.TableFamilyIPv4})
			link, err := netlink.LinkByName(wireguard.Interface)
			if err := errors.Join(err, conn.Flush(), netlink.LinkDel(link), netlink.RouteAdd(&netlink.Route{Gw: net.IPv4(192, 168, 77, 9)})); err != nil {
				return err
			}
			if routes, err := netlink.RouteGet(b.podIP.AsSlice()); err == nil {
				t.Errorf("without the interface, pod traffic takes %v", routes)
			}
			return nil
		})
		repair()
		b.Serve(t, netip.AddrPortFrom(b.peer.NodeIP, port))
		reach(t, a.pod, b.peer.NodeIP, a.peer.PodCIDR.Addr())
	})
}

// wantUpgrade gives the first node a helper that runs another binary, which the next agent must replace.
func wantUpgrade(t *testing.T, m mesh) {
	a, binary := m[0], filepath.Join(t.TempDir(), "previous")
	content, err := os.ReadFile("/proc/self/exe")
	syscall.ForkLock.RLock() // A child of another test would inherit the open file, which then cannot be executed.
	err = errors.Join(err, os.WriteFile(binary, content, 0o700))
	syscall.ForkLock.RUnlock()
	if err != nil {
		t.Fatal(err)
	}
	current := helperOf(t, a)
	a.restart(t, clusternetwork.OverlayWireGuard)
	if pid := helperOf(t, a); pid != current {
		t.Fatalf("an agent of the same version replaced helper %d with %d", current, pid)
	}
	a.stop()
	_ = unix.Kill(current, unix.SIGKILL)
	os.Remove(socketOf(a))
	previous := exec.CommandContext(t.Context(), binary, userspace.Command, wireguard.Interface, socketOf(a))
	a.Do(t, previous.Start)
	poll.NoError(t, func() error {
		conn, err := net.Dial("unix", socketOf(a))
		if err == nil {
			conn.Close()
		}
		return err
	})
	a.restart(t, clusternetwork.OverlayWireGuard)
	if helperOf(t, a) == previous.Process.Pid {
		t.Fatal("the previous version's helper still runs")
	}
	_ = previous.Wait()
	m.sync(t)
}

func socketOf(n *member) string {
	var namespace unix.Stat_t
	_ = unix.Fstat(int(n.Handle()), &namespace)
	return fmt.Sprintf("/var/run/wireguard/muster-%08x.sock", uint32(namespace.Ino))
}

// helperOf returns the PID of the process that serves a node's control socket, which must be private.
func helperOf(t *testing.T, n *member) int {
	socket := socketOf(n)
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm()&0o077 != 0 {
		t.Fatalf("control socket: %v, %v", info, err)
	}
	conn, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	raw, _ := conn.(*net.UnixConn).SyscallConn()
	var peer *unix.Ucred
	_ = raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err != nil || peer.Pid <= 1 {
		t.Fatal(peer, err)
	}
	return int(peer.Pid)
}

func TestWireGuardPortInUse(t *testing.T) {
	eachImplementation(t, func(t *testing.T, userspace bool) {
		m, _ := newMesh(t, userspace, clusternetwork.OverlayVXLAN, 1)
		a := m[0]
		a.Serve(t, netip.AddrPortFrom(netip.IPv4Unspecified(), nodelink.WireGuardPort))
		a.cfg.Overlay = clusternetwork.OverlayWireGuard
		n, err := podnetwork.New(a.cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		if err := a.Try(func() error { return n.Setup(t.Context()) }); !strings.Contains(fmt.Sprint(err), "UDP port 6448") {
			t.Errorf("got %v, want an error that names the port", err)
		}
	})
}

func TestUnencryptedPodTrafficIsDropped(t *testing.T) {
	eachImplementation(t, func(t *testing.T, userspace bool) {
		m, _ := newMesh(t, userspace, clusternetwork.OverlayWireGuard, 2)
		a, b := m[0], m[1]
		var server net.PacketConn
		b.pod.Do(t, func() (err error) {
			server, err = net.ListenPacket("udp4", ":9000")
			return err
		})
		defer server.Close()
		send := func(text string) {
			conn, err := a.pod.Dial("udp", netip.AddrPortFrom(b.podIP, 9000), time.Second)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = conn.Write([]byte(text))
			conn.Close()
		}
		m.wantConnected(t)
		direct := &netlink.Route{Dst: &net.IPNet{IP: b.podIP.AsSlice(), Mask: net.CIDRMask(32, 32)}, Gw: b.peer.NodeIP.AsSlice()}
		a.Do(t, func() error { return netlink.RouteAdd(direct) })
		send("unencrypted")
		a.Do(t, func() error { return netlink.RouteDel(direct) })
		send("encrypted")
		buffer := make([]byte, 100)
		_ = server.SetDeadline(time.Now().Add(poll.Limit))
		if n, _, err := server.ReadFrom(buffer); string(buffer[:n]) != "encrypted" {
			t.Errorf("the pod received %q, %v", buffer[:n], err)
		}
	})
}

func TestWireGuardRules(t *testing.T) {
	eachImplementation(t, func(t *testing.T, userspace bool) {
		m, outside := newMesh(t, userspace, clusternetwork.OverlayWireGuard, 2)
		a, b, other := m[0], m[1], netip.MustParseAddr("192.168.77.9")
		for _, joining := range []*nettest.Namespace{outside, a.Namespace} {
			joining.Do(t, func() error { return podnetwork.ClampServerConnections(other, a.cfg.Logger) })
		}
		b.Do(t, func() error { // This machine has no rules.
			conn := new(nftables.Conn)
			conn.DelTable(&nftables.Table{Name: "muster-wireguard", Family: nftables.TableFamilyIPv4})
			return conn.Flush()
		})
		server := netip.AddrPortFrom(b.peer.NodeIP, 6442)
		b.Serve(t, server)
		a.Serve(t, netip.AddrPortFrom(a.peer.NodeIP, 6444))
		for from, to := range map[*nettest.Namespace]netip.AddrPort{outside: server, a.Namespace: server, b.Namespace: netip.AddrPortFrom(a.peer.NodeIP, 6444)} {
			conn, err := from.Dial("tcp", to, poll.Limit)
			if err != nil {
				t.Fatal(err)
			}
			raw, _ := conn.(*net.TCPConn).SyscallConn()
			_ = raw.Control(func(fd uintptr) {
				if mss, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG); err != nil || mss > 1340 {
					t.Errorf("the MSS to %s is %d: %v", to, mss, err)
				}
			})
			conn.Close()
		}

		b.Serve(t, netip.AddrPortFrom(b.peer.NodeIP, port))
		reach(t, a.pod, b.peer.NodeIP, a.peer.PodCIDR.Addr())
		contested := b.peer
		contested.Key, contested.Blocked[0] = b.key.Public(), b.peer.NodeIP
		a.node.sync(t, contested)
		if answer, err := a.pod.Ask("tcp", netip.AddrPortFrom(b.peer.NodeIP, port), 200*time.Millisecond); err == nil {
			t.Errorf("a blocked address responded: %+v", answer)
		}
		reach(t, a.Namespace, b.peer.NodeIP, a.peer.NodeIP)
		reach(t, a.pod, b.podIP, a.podIP)
	})
}

func TestWireGuardCleanup(t *testing.T) {
	eachImplementation(t, func(t *testing.T, userspace bool) {
		m, _ := newMesh(t, userspace, clusternetwork.OverlayWireGuard, 2)
		a := m[0]
		if userspace {
			pid := helperOf(t, a)
			defer poll.True(t, "the helper has exited", func() bool { return unix.Kill(pid, 0) != nil })
		}
		a.stop()
		a.Do(t, func() error {
			if err := podnetwork.Remove(podnetwork.DefaultBridge, a.cfg.StateDir); err != nil {
				return err
			}
			rules, _ := netlink.RuleList(netlink.FAMILY_ALL)
			for _, rule := range rules {
				if rule.Mark != 0 {
					t.Errorf("left: %v", rule)
				}
			}
			routes, _ := netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Protocol: 77}, netlink.RT_FILTER_PROTOCOL|netlink.RT_FILTER_TABLE)
			tables, err := new(nftables.Conn).ListTables()
			if len(routes)+len(tables) > 0 {
				t.Errorf("left: %v, %v", routes, tables)
			}
			return err
		})
		if links := a.links(t); len(links) != 2 {
			t.Errorf("links left: %v, want lo and eth0", links)
		}
	})
}

// BenchmarkWireGuard sends from pod to pod and through a plain tunnel between two other machines, in turns. The
// plain tunnel has the same implementation, no rules, and either the same MTU or WireGuard's customary one. Run it
// with -benchtime 10x.
func BenchmarkWireGuard(b *testing.B) {
	for name, userspace := range map[string]bool{"wireguard-go": true, "kernel": false} {
		b.Run(name, func(b *testing.B) {
			if !userspace && !hasKernelWireGuard(b) {
				b.Skip("this kernel has no WireGuard")
			}
			m, _ := newMesh(b, userspace, clusternetwork.OverlayWireGuard, 2)
			ways := []way{{m[0].pod, m[1].pod, netip.AddrPortFrom(m[1].podIP, port+1)}, plainTunnel(b, userspace, 1340), plainTunnel(b, userspace, 1420)}
			var bytes [3]float64
			for b.Loop() {
				for i, w := range ways {
					bytes[i] += w.stream(b, time.Second/2)
				}
			}
			b.ReportMetric(bytes[0]/float64(b.N)*2*8/1e9, "Gbit/s")
			b.ReportMetric(bytes[0]/bytes[1], "ratio")
			b.ReportMetric(bytes[0]/bytes[2], "ratio-to-mtu-1420")
		})
	}
}

func plainTunnel(b *testing.B, userspace bool, mtu int) way {
	ends := []*nettest.Namespace{nettest.New(b, "left"), nettest.New(b, "right")}
	outer := []netip.Prefix{netip.MustParsePrefix("192.168.77.1/24"), netip.MustParsePrefix("192.168.77.2/24")}
	inner := []netip.Prefix{netip.MustParsePrefix("10.0.0.1/24"), netip.MustParsePrefix("10.0.0.2/24")}
	keys := []wireguard.Key{{Seed: []byte("left")}, {Seed: []byte("right")}}
	nettest.Switch(b, map[*nettest.Namespace]netip.Prefix{ends[0]: outer[0], ends[1]: outer[1]})
	for i, end := range ends {
		dir := b.TempDir()
		b.Cleanup(func() { end.Do(b, func() error { return wireguard.Remove(dir) }) })
		end.Do(b, func() error {
			device, err := wireguard.Open(wireguard.Config{StateDir: dir, Userspace: userspace, Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				return err
			}
			other := wgtypes.PeerConfig{PublicKey: keys[1-i].Public(), Endpoint: &net.UDPAddr{IP: outer[1-i].Addr().AsSlice(), Port: nodelink.WireGuardPort}}
			return errors.Join(device.Ensure(mtu), device.Sync(keys[i].Private(), []wireguard.Peer{{Key: other.PublicKey, AllowedIPs: []netip.Prefix{inner[i].Masked()}}}),
				device.Configure(wgtypes.Config{Peers: []wgtypes.PeerConfig{other}}), device.Close())
		})
		end.AddAddress(b, wireguard.Interface, inner[i])
	}
	return way{ends[0], ends[1], netip.AddrPortFrom(inner[1].Addr(), port)}
}

func TestPodMTUOfVXLANIsALimitForWireGuard(t *testing.T) {
	m, _ := newMesh(t, true, clusternetwork.OverlayVXLAN, 1)
	m[0].cfg.MTU = 1400
	for _, step := range [][2]string{{clusternetwork.OverlayVXLAN, "mtu 1400"}, {clusternetwork.OverlayWireGuard, "mtu 1340"}} {
		m[0].restart(t, step[0])
		if link := m[0].pod.Shell(t, "ip link show eth0"); !strings.Contains(link, step[1]) {
			t.Errorf("with %s, the pod has %s, want %s", step[0], link, step[1])
		}
	}
}
