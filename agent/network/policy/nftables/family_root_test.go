//go:build root

package nftables_test

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/policy/nftables"
	"github.com/musterhq/muster/internal/model/networkpolicy"
	"github.com/musterhq/muster/internal/testing/poll"
)

// A node forwards between a client and a pod by IPv6.
func TestIPv6(t *testing.T) {
	node, client, pod := nettest.New(t, "node"), nettest.New(t, "client"), nettest.New(t, "pod")
	ends := map[*nettest.Namespace]struct{ own, gateway string }{client: {"fd00:1::2", "fd00:1::1"}, pod: {"fd00:2::2", "fd00:2::1"}}
	address := func(device, a string) error {
		link, err := netlink.LinkByName(device)
		if err != nil {
			return err
		}
		// Without "no duplicate detection" an address is of no use for a second.
		return netlink.AddrAdd(link, &netlink.Addr{IPNet: &net.IPNet{IP: net.ParseIP(a), Mask: net.CIDRMask(64, 128)}, Flags: 0x02})
	}
	// A router asks for its neighbours by an address of the link, which would wait as well, for longer
	// than clients do.
	node.Do(t, func() error { return os.WriteFile("/proc/sys/net/ipv6/conf/default/accept_dad", []byte("0"), 0) })
	for ns, end := range ends {
		nettest.Veth(t, node, ns.Name, ns, "eth0")
		node.Do(t, func() error { return address(ns.Name, end.gateway) })
		ns.Do(t, func() error {
			return errors.Join(address("eth0", end.own), netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(end.gateway)}))
		})
	}
	node.Do(t, func() error { return os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0) })
	at := netip.AddrPortFrom(netip.MustParseAddr(ends[pod].own), port)
	from := netip.MustParseAddr(ends[client].own)
	pod.Do(t, func() error {
		listener, err := net.Listen("tcp6", at.String())
		t.Cleanup(func() { _ = listener.Close() })
		return err
	})
	connect := func(timeout time.Duration) error {
		conn, err := client.Dial("tcp6", at, timeout)
		if err == nil {
			_ = conn.Close()
		}
		return err
	}
	if err := connect(poll.Limit); err != nil {
		t.Fatal(err)
	}
	rules := func(ports ...networkpolicy.Ports) networkpolicy.Rules {
		return networkpolicy.Rules{Classes: []string{"a"}, Others: []networkpolicy.Range{{First: netip.MustParseAddr("fd00:1::"), Last: netip.MustParseAddr("fd00:1::ffff"), Class: 0}},
			Pods: map[netip.Addr]networkpolicy.Pod{at.Addr(): {Name: "x/pod", Ingress: &networkpolicy.Allowed{Ports: map[int][]networkpolicy.Ports{0: ports}}}}}
	}
	var applier *nftables.Applier
	node.Do(t, func() (err error) {
		if applier, err = nftables.New(new(nft.Ledger), slog.New(slog.DiscardHandler)); err != nil {
			return err
		}
		return applier.Sync(rules())
	})
	if err := connect(silence); err == nil {
		t.Error("the pod answers though nobody may connect")
	}
	node.Do(t, func() error {
		refused, err := applier.Refused()
		if want := (nftables.Refusal{From: from, To: at, Protocol: corev1.ProtocolTCP}); !slices.Contains(refused, want) {
			t.Errorf("refused were %v, want %v among them", refused, want)
		}
		return errors.Join(err, applier.Sync(rules(networkpolicy.Ports{Protocol: corev1.ProtocolTCP, First: 8000, Last: 9000})))
	})
	if err := connect(poll.Limit); err != nil {
		t.Errorf("an allowed connection: %v", err)
	}
}
