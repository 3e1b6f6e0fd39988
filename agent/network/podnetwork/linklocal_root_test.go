//go:build root

package podnetwork_test

import (
	"net"
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// By link-local addresses pods of a node would reach each other and the node, whatever their
// NetworkPolicies say.
func TestPodsHaveNoLinkLocalAddress(t *testing.T) {
	a, _, _, _ := cluster(t, clusternetwork.OverlayVXLAN)
	pod := nettest.New(t, "pod")
	a.attach(t, pod)
	wantNoLinkLocal(t, pod, "with IPv4 alone")

	pod.AddAddress(t, "eth0", netip.MustParsePrefix("fe80::5/64"))
	a.attach(t, pod)
	wantNoLinkLocal(t, pod, "attached by an older version")

	a.cfg.Second = podnetwork.Ranges{PodCIDR: netip.MustParsePrefix("fd00:10:244:1::/64"),
		ClusterCIDR: netip.MustParsePrefix("fd00:10:244::/56"), ServiceCIDR: netip.MustParsePrefix("fd00:10:96::/112")}
	a.start(t)
	second := a.net.SecondAddress(a.attach(t, pod))
	wantNoLinkLocal(t, pod, "with both families")
	gateway := netip.MustParseAddr("fd00:10:244:1::1")
	a.Serve(t, netip.AddrPortFrom(gateway, port))
	reach(t, pod, gateway, second)
	pod.Do(t, func() error {
		neighbours, err := netlink.NeighList(0, netlink.FAMILY_V6)
		for _, n := range neighbours {
			if n.IP.Equal(gateway.AsSlice()) && n.State != netlink.NUD_PERMANENT {
				t.Errorf("the pod would have to ask again where its gateway is: %s", &n)
			}
		}
		return err
	})
}

func wantNoLinkLocal(t *testing.T, pod *nettest.Namespace, when string) {
	t.Helper()
	pod.Do(t, func() error {
		addresses, err := netlink.AddrList(nil, netlink.FAMILY_V6)
		for _, a := range addresses {
			if a.IP.IsLinkLocalUnicast() {
				t.Errorf("%s, the pod has %s", when, a.IP)
			}
		}
		if routes, _ := netlink.RouteGet(net.ParseIP("fe80::1")); len(routes) > 0 && routes[0].Gw == nil {
			t.Errorf("%s, the pod has a route to its neighbours: %v", when, routes)
		}
		return err
	})
}
