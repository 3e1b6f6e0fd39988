package podnetwork

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/internal/linux/netlist"
)

// Taken returns the addresses that are known to be in use on this machine's networks, with a description of
// each owner: the machine's own addresses, except those that an agent created, and its gateways.
func Taken() (map[netip.Addr]string, error) {
	links, err := netlist.Links()
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	taken := map[netip.Addr]string{}
	for _, l := range links {
		if l.Attrs().Flags&net.FlagLoopback != 0 || slices.Contains(ownDevices, l.Attrs().Name) {
			continue
		}
		addresses, err := netlist.Addresses(l, netlink.FAMILY_ALL)
		if err != nil {
			return nil, fmt.Errorf("list addresses: %w", err)
		}
		for _, a := range addresses {
			taken[addrOf(a.IP)] = "this machine's"
		}
	}
	routes, err := netlist.Routes(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	for _, r := range routes {
		if r.Gw != nil && r.Protocol != routeProtocol {
			taken[addrOf(r.Gw)] = "a gateway's"
		}
	}
	return taken, nil
}
