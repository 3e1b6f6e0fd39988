//go:build root

package dns

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/testing/poll"
)

func TestDockerResolver(t *testing.T) {
	pod, node := nettest.New(t, "pod"), nettest.New(t, "node")
	podIP, clusterDNS := netip.MustParsePrefix("10.244.1.2/24"), netip.MustParsePrefix("10.244.1.1/24")
	nettest.Switch(t, map[*nettest.Namespace]netip.Prefix{pod: podIP, node: clusterDNS})
	node.Serve(t, netip.AddrPortFrom(clusterDNS.Addr(), 53))
	private := netip.MustParseAddrPort("127.0.0.1:53")
	pod.Serve(t, private)
	for range 2 {
		if err := ForwardDockerResolver(pod.Path(), clusterDNS.Addr()); err != nil {
			t.Fatal(err)
		}
	}
	for _, network := range []string{"udp", "tcp"} {
		answer, err := pod.Ask(network, netip.MustParseAddrPort("127.0.0.11:53"), poll.Limit)
		if err != nil || answer.Server != "node" || answer.Client.Addr() != podIP.Addr() {
			t.Errorf("%s to 127.0.0.11: got %+v, %v", network, answer, err)
		}
		answer, err = pod.Ask(network, private, poll.Limit)
		if err != nil || answer.Server != "pod" {
			t.Errorf("%s to the pod's own server: got %+v, %v", network, answer, err)
		}
	}

	// A neighbour that routes 127.0.0.1 to the pod must not reach the pod's server.
	if err := podnetwork.SetInside(node.Path(), map[string]string{"net.ipv4.conf.all.route_localnet": "1"}); err != nil {
		t.Fatal(err)
	}
	node.Do(t, func() error {
		lo := &netlink.Device{Name: "lo"}
		own := &net.IPNet{IP: private.Addr().AsSlice(), Mask: net.CIDRMask(8, 32)}
		if err := netlink.AddrDel(lo, &netlink.Addr{IPNet: own}); err != nil {
			return err
		}
		return netlink.RouteAdd(&netlink.Route{Dst: netlink.NewIPNet(own.IP), Gw: podIP.Addr().AsSlice()})
	})
	if _, err := node.Ask("udp", private, 300*time.Millisecond); err == nil {
		t.Error("a neighbour reached the pod's loopback address")
	}
}
