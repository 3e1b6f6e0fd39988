//go:build root

package forward_test

import (
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/ruleset"
	"github.com/musterhq/muster/agent/network/sysctl"
)

func TestPassDockersPolicy(t *testing.T) {
	for family, subnet := range map[string]string{ruleset.IPv4: "10.%d.0.%d/24", ruleset.IPv6: "fd00:%d::%d/64"} {
		t.Run(family, func(t *testing.T) {
			t.Parallel()
			testPolicy(t, family, func(network, host int) netip.Prefix { return netip.MustParsePrefix(fmt.Sprintf(subnet, network, host)) })
		})
	}
}

func testPolicy(t *testing.T, family string, address func(network, host int) netip.Prefix) {
	node := nettest.New(t, "node")
	attach := func(index int, device string) (*nettest.Namespace, netip.AddrPort) {
		ns, server := nettest.New(t, device), netip.AddrPortFrom(address(index, 2).Addr(), 80)
		nettest.Veth(t, node, device, ns, "eth0")
		node.AddAddress(t, device, address(index, 1))
		ns.AddAddress(t, "eth0", address(index, 2))
		ns.Do(t, func() error { return netlink.RouteAdd(&netlink.Route{Gw: net.IP(address(index, 1).Addr().AsSlice())}) })
		ns.Serve(t, server)
		return ns, server
	}
	node.Do(t, func() error {
		return sysctl.Journal{}.Set("net/ipv4/ip_forward=1", "net/ipv6/conf/all/forwarding=1", "net/ipv6/conf/default/accept_dad=0")
	})
	pod, podIP := attach(1, podnetwork.DefaultBridge)
	lan, lanIP := attach(2, "eth0")
	_, containerIP := attach(3, "docker0")
	nodePort := netip.AddrPortFrom(address(2, 1).Addr(), 30001)
	nft := func(format string, args ...any) {
		node.Do(t, exec.Command("nft", fmt.Sprintf(format, args...)).Run)
	}
	nft(`table %s filter { chain DOCKER { }; chain FORWARD { type filter hook forward priority 0; policy drop; oifname docker0 jump DOCKER; }; }`, family)
	nft(`table %s nat { chain in { type nat hook prerouting priority -100; tcp dport 30001 dnat to %s; }; }`, family, podIP)
	traffic := forward.Traffic{PodCIDR: address(1, 0)}
	sync := func(wantChange bool) {
		t.Helper()
		node.Do(t, func() error {
			changed, err := forward.Sync(t.Context(), forward.NodeChain, func(ruleset.Table) []forward.Rule { return traffic.Rules() })
			if err == nil && len(changed) > 0 != wantChange {
				err = fmt.Errorf("changed %v", changed)
			}
			return err
		})
	}
	check := func(what string, from *nettest.Namespace, to netip.AddrPort, want bool) {
		t.Helper()
		timeout := map[bool]time.Duration{true: 30 * time.Second, false: 100 * time.Millisecond}[want]
		if _, err := from.Ask("tcp", to, timeout); (err == nil) != want {
			t.Errorf("%s: %v", what, err)
		}
	}

	sync(true)
	check("a pod reaches the LAN", pod, lanIP, true)
	check("the node port stays closed", lan, nodePort, false)
	traffic.External = true
	sync(true)
	sync(false)
	check("the node port is open", lan, nodePort, true)
	check("the pod IP stays closed", lan, podIP, false)
	check("the container stays isolated", pod, containerIP, false)
	traffic.Peers = []netip.Prefix{netip.PrefixFrom(lanIP.Addr(), lanIP.Addr().BitLen())}
	sync(true)
	sync(false)
	check("a node with direct routes reaches the pod IP", lan, podIP, true)

	nft("add chain %s filter INPUT { type filter hook input priority 0; policy drop; }", family)
	nft("add rule %s filter INPUT meta l4proto ipv6-icmp accept", family)
	traffic.Peers = nil
	sync(true)
	sync(false)
	check("closing INPUT closes the node port", lan, nodePort, false)
	check("closing INPUT does not cut off the pods", pod, lanIP, true)
	nft("flush chain %s filter INPUT; delete chain %[1]s filter INPUT", family)
	sync(true)
	check("opening INPUT opens the node port", lan, nodePort, true)

	nft("add rule %s filter FORWARD iifname eth0 tcp dport 80 drop", family)
	sync(true)
	check("a later DROP rule applies", lan, nodePort, false)
	check("a pod still reaches the LAN", pod, lanIP, true)
	node.Do(t, func() error { return forward.Remove(t.Context(), forward.NodeChain) })
	check("the rules are removed", pod, lanIP, false)
	nft("add chain %s filter INPUT { type filter hook input priority 0; policy drop; }", family)
	sync(false) // A table whose INPUT is already closed gets no chain.
}
