package podnetwork

import (
	"cmp"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// RoutedOverlay returns the overlay that the kernel uses for a peer's pods, or "" if it has no route to them.
func RoutedOverlay(peer Peer) string {
	routes, err := netlink.RouteGet(peer.Gateway().AsSlice())
	if err != nil || len(routes) == 0 {
		return ""
	}
	link, err := net.InterfaceByIndex(routes[0].LinkIndex)
	switch {
	case err != nil:
		return ""
	case link.Name == wireguard.Interface:
		return clusternetwork.OverlayWireGuard
	case link.Name == vxlanDevice:
		return clusternetwork.OverlayVXLAN
	case addrOf(routes[0].Gw) == peer.NodeIP:
		return clusternetwork.OverlayRoutes
	}
	return ""
}

// CurrentVXLANPort returns the UDP port of the node's VXLAN interface, or the default if there is no interface.
func CurrentVXLANPort() int { return cmp.Or(VXLANPortInUse(), VXLANPort) }

// VXLANOverhead returns how many bytes VXLAN adds to a packet for the node with this address.
func VXLANOverhead(nodeIP netip.Addr) int { return overheadOf(nodeIP) }
