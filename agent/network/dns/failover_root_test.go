//go:build root

package dns

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/google/nftables"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/internal/testing/poll"
)

// TestClientsWaitWhileNobodyServes asks the address of a server that restarts: a refusal
// would end the client's attempts.
func TestClientsWaitWhileNobodyServes(t *testing.T) {
	for _, address := range []netip.Addr{netip.MustParseAddr("10.96.0.10"), netip.MustParseAddr("fd00:10:96::a")} {
		t.Run(address.String(), func(t *testing.T) { askNobody(t, address) })
	}
}

func askNobody(t *testing.T, address netip.Addr) {
	nettest.New(t, "node").Do(t, func() error {
		if err := ensureDevice("dns-test", address); err != nil {
			return err
		}
		if !isIntact("dns-test", address) {
			t.Error("the device counts as broken")
		}
		conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(address, 53)))
		if err != nil {
			return err
		}
		defer conn.Close()
		if _, err := conn.Write([]byte("a question")); err != nil {
			return err
		}
		if err := conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
			return err
		}
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the client was told %v", err)
		}
		for range 2 { // also when there is nothing
			if err := RemoveDevice("dns-test"); err != nil {
				return err
			}
		}
		nft, err := nftables.New()
		if err != nil {
			return err
		}
		if tables, err := nft.ListTables(); err != nil || len(tables) > 0 {
			t.Errorf("left: %v, %v", tables, err)
		}
		return nil
	})
}

// Queries stay on a node while it holds its local table, and go to the peer otherwise.
func TestQueriesFailOver(t *testing.T) {
	for family, n := range map[string]struct{ dns, pods, node, peer, pod string }{
		"IPv4": {"10.96.0.10", "10.244.0.0/16", "10.244.0.1", "10.244.0.2", "10.244.0.9"},
		"IPv6": {"fd00:10:96::a", "fd00:10:244::/64", "fd00:10:244::1", "fd00:10:244::2", "fd00:10:244::9"},
	} {
		t.Run(family, func(t *testing.T) {
			server, pods := netip.AddrPortFrom(netip.MustParseAddr(n.dns), 53), netip.MustParsePrefix(n.pods)
			in := func(address string) netip.Prefix { return netip.PrefixFrom(netip.MustParseAddr(address), pods.Bits()) }
			node, peer, pod := nettest.New(t, "node"), nettest.New(t, "peer"), nettest.New(t, "pod")
			nettest.Switch(t, map[*nettest.Namespace]netip.Prefix{node: in(n.node), peer: in(n.peer), pod: in(n.pod)})
			run := func(ns *nettest.Namespace, script string) {
				ns.Do(t, exec.CommandContext(t.Context(), "sh", "-ec", script).Run)
			}
			// As in the pod network, both directions pass through the pod's node.
			run(node, "cd /proc/sys/net; echo 1 >ipv4/ip_forward; echo 1 >ipv6/conf/all/forwarding")
			run(pod, "ip route add "+n.dns+" via "+n.node)
			run(peer, "ip route add "+n.pod+" via "+n.node+"; cd /proc/sys/net; echo 0 | tee ipv?/conf/*/accept_redirects")
			start := func(ns *nettest.Namespace) (stop func() error) {
				ns.Do(t, func() (err error) {
					if err = ensureDevice("dns-test", server.Addr()); err == nil {
						stop, err = holdLocalTable("dns-test", server.Addr(), pods)
					}
					return err
				})
				t.Cleanup(func() { _ = stop() })
				return stop
			}
			expect := func(want *nettest.Namespace) {
				t.Helper()
				for _, client := range []*nettest.Namespace{pod, node} {
					for _, network := range []string{"udp", "tcp"} {
						if answer, err := client.Ask(network, server, poll.Limit); err != nil || answer.Server != want.Name {
							t.Fatalf("%s from %s: %q answered, want %s: %v", network, client.Name, answer.Server, want.Name, err)
						}
					}
				}
			}
			start(peer)
			stop := start(node)
			node.Serve(t, server)
			peer.Serve(t, server)
			node.Do(t, func() error {
				return writeFailoverTable("dns-test", server.Addr(), []netip.Addr{in(n.peer).Addr()}, nil)
			})
			run(node, "nft list ruleset")
			for range 2 { // A restart keeps the peers.
				expect(node)
				node.Do(t, stop)
				expect(peer)
				stop = start(node)
			}
		})
	}
}

func TestOwnerSocketDoesNotUseTheProcessID(t *testing.T) {
	nettest.New(t, "node").Do(t, func() error {
		conn, err := dialOwner()
		if err != nil {
			return err
		}
		if id, _ := conn.GetPortID(); id == 0 || id == uint32(os.Getpid()) {
			t.Errorf("the port ID is %d in process %d", id, os.Getpid())
		}
		return conn.CloseLasting()
	})
}
