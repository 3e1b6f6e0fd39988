package proxy

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/linux/netlist"
)

// NodeAddresses returns the addresses on which node ports are served, like kube-proxy without
// --nodeport-addresses. In IPVS mode and for IPv6, these are all addresses of the node except loopback,
// Service and load balancer addresses. For IPv4 in nftables mode, it is the primary address only.
func NodeAddresses(mode string, primary netip.Addr, services netip.Prefix) ([]netip.Addr, error) {
	if mode != ModeIPVS && primary.Is4() {
		return []netip.Addr{primary}, nil
	}
	return AllNodeAddresses(services)
}

// AllNodeAddresses returns the node's externally reachable addresses in the family of the Service CIDR.
func AllNodeAddresses(services netip.Prefix) ([]netip.Addr, error) {
	if services.Addr().Is6() {
		return addresses(netlink.FAMILY_V6, services)
	}
	return addresses(netlink.FAMILY_V4, services)
}

func addresses(family int, services netip.Prefix) ([]netip.Addr, error) {
	list, err := netlist.Addresses(nil, family)
	if err != nil {
		return nil, fmt.Errorf("list the node's addresses: %w", err)
	}
	ours := 0
	if link, err := netlink.LinkByName(podnetwork.ServicesDevice); err == nil {
		ours = link.Attrs().Index
	}
	var out []netip.Addr
	for _, a := range list {
		addr, ok := netip.AddrFromSlice(a.IP)
		addr = addr.Unmap()
		if ok && a.LinkIndex != ours && !addr.IsLoopback() && !services.Contains(addr) && (addr.Is4() || addr.IsGlobalUnicast()) {
			out = append(out, addr)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out), nil
}
