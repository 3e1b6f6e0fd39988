package podnetwork

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/wireguard"
)

// LeastMTU is the minimum MTU of IPv6, which applications also rely on.
const LeastMTU = 1280

// Path describes the path of packets to pods on other nodes.
type Path struct {
	// Device is the underlay interface, and MTU its MTU.
	Device string
	MTU    int
	// Room is what the overlay leaves for pods. Overlay is the current MTU of the WireGuard or VXLAN interface,
	// or 0 if there is neither.
	Room, Overlay int
}

// FindPath returns the path from the existing VXLAN interface, or else from the interface that has nodeIP.
func FindPath(nodeIP netip.Addr) (Path, error) {
	var p Path
	var under netlink.Link
	link, err := netlink.LinkByName(vxlanDevice)
	vxlan, ok := link.(*netlink.Vxlan)
	switch {
	case err == nil && ok:
		p.Overlay = vxlan.MTU
		if own, ok := netip.AddrFromSlice(vxlan.SrcAddr); ok {
			nodeIP = own.Unmap()
		}
		under, err = netlink.LinkByIndex(vxlan.VtepDevIndex)
	case err == nil || errors.As(err, &netlink.LinkNotFoundError{}):
		under, err = deviceOf(nodeIP)
	}
	if err != nil {
		return Path{}, fmt.Errorf("find the interface that connects to other nodes: %w", err)
	}
	p.Device, p.MTU = under.Attrs().Name, under.Attrs().MTU
	p.Room = p.MTU - overheadOf(nodeIP)
	if link, err := netlink.LinkByName(wireguard.Interface); err == nil {
		p.Room, p.Overlay = wireguard.MTU(p.MTU, nodeIP), link.Attrs().MTU
	}
	return p, nil
}
