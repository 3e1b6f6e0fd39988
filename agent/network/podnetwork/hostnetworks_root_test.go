//go:build root

package podnetwork_test

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// What an agent has made on an earlier start is not in the way of the next one.
func TestReachedOmitsAgentNetworks(t *testing.T) {
	nodes, _, _, peers := cluster(t, clusternetwork.OverlayVXLAN)
	nodes.sync(t, peers...)
	pod := nettest.New(t, "pod")
	nodes.attach(t, pod)
	var found []clusternetwork.Network
	nodes.Do(t, func() (err error) {
		vpn := &netlink.Bridge{Name: "vpn0"}
		if err := netlink.LinkAdd(vpn); err != nil {
			return err
		}
		if err := netlink.LinkSetUp(vpn); err != nil {
			return err
		}
		for dst, table := range map[string]int{"10.100.0.0/16": 52, "0.0.0.0/1": 0} {
			_, to, err := net.ParseCIDR(dst)
			if err != nil {
				return err
			}
			if err := netlink.RouteAdd(&netlink.Route{LinkIndex: vpn.Index, Dst: to, Table: table, Scope: netlink.SCOPE_LINK}); err != nil {
				return err
			}
		}
		found, err = podnetwork.Reached()
		return err
	})
	want := clusternetwork.Network{Prefix: netip.MustParsePrefix("10.100.0.0/16"), Device: "vpn0"}
	if !slices.Contains(found, want) {
		t.Errorf("the VPN is missing in %v", found)
	}
	var others []string
	for _, n := range found {
		if n != want {
			others = append(others, n.Prefix.String())
		}
	}
	if own := fmt.Sprintf("[192.168.77.0/24 %s/32]", nodes.cfg.NodeIP); fmt.Sprint(others) != own {
		t.Errorf("besides the VPN it found %v, not %s", others, own)
	}
}
