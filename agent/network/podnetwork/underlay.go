package podnetwork

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/internal/linux/netlist"
)

// VXLANDevice carries pod traffic between nodes that use VXLAN.
const VXLANDevice = vxlanDevice

// VXLANPortInUse returns the UDP port of the node's VXLAN interface, or 0 if there is no such interface.
func VXLANPortInUse() int {
	link, _ := netlink.LinkByName(VXLANDevice)
	if vxlan, ok := link.(*netlink.Vxlan); ok {
		return vxlan.Port
	}
	return 0
}

// RoutedPeers returns the addresses of the nodes whose pods the kernel reaches without a tunnel, in order.
func RoutedPeers() (peers []netip.Addr, err error) {
	routes, err := netlist.RoutesLike(netlink.FAMILY_ALL, &netlink.Route{Protocol: routeProtocol}, netlink.RT_FILTER_PROTOCOL)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	for _, r := range routes {
		if r.Gw != nil && r.Flags&int(netlink.FLAG_ONLINK) == 0 {
			peers = append(peers, addrOf(r.Gw))
		}
	}
	slices.SortFunc(peers, netip.Addr.Compare)
	return peers, nil
}
