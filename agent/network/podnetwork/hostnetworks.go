package podnetwork

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// minPrefixBits excludes larger networks, such as a VPN's 0.0.0.0/1, which act as default routes.
const minPrefixBits = 8

// ownDevices are the interfaces that an agent creates.
var ownDevices = []string{DefaultBridge, vxlanDevice, wireguard.Interface, ClientsDevice, DNSDevice, ServicesDevice}

// Reached lists this machine's addresses, subnets and routed networks, except those that an agent created for
// pods and Services.
func Reached() ([]clusternetwork.Network, error) {
	links, err := netlist.Links()
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	devices := map[int]string{}
	for _, l := range links {
		if !slices.Contains(ownDevices, l.Attrs().Name) {
			devices[l.Attrs().Index] = l.Attrs().Name
		}
	}
	var out []clusternetwork.Network
	add := func(prefix string, link int) {
		p, err := netip.ParsePrefix(prefix)
		n := clusternetwork.Network{Prefix: p.Masked(), Device: devices[link]}
		if err == nil && n.Device != "" && p.Bits() >= minPrefixBits && p.Addr().IsGlobalUnicast() && !slices.Contains(out, n) {
			out = append(out, n)
		}
	}
	families := []int{netlink.FAMILY_V4}
	if HasIPv6() {
		families = append(families, netlink.FAMILY_V6)
	}
	var routes []netlink.Route
	for _, family := range families {
		addresses, err := netlist.Addresses(nil, family)
		if err != nil {
			return nil, fmt.Errorf("list addresses: %w", err)
		}
		for _, a := range addresses {
			add(a.IPNet.String(), a.LinkIndex)
			// List the address separately: a cluster CIDR may contain it even though the subnet is larger
			// than the CIDR.
			add(hostNet(netip.PrefixFrom(addrOf(a.IP), addrOf(a.IP).BitLen())).String(), a.LinkIndex)
		}
		// VPNs use their own routing tables.
		all := &netlink.Route{Table: unix.RT_TABLE_UNSPEC, Type: unix.RTN_UNICAST}
		found, err := netlist.RoutesLike(family, all, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_TYPE)
		if err != nil {
			return nil, fmt.Errorf("list routes: %w", err)
		}
		routes = append(routes, found...)
	}
	for _, r := range routes {
		if r.Dst == nil || r.Protocol == routeProtocol {
			continue
		}
		link := r.LinkIndex
		if link == 0 && len(r.MultiPath) > 0 {
			link = r.MultiPath[0].LinkIndex
		}
		add(r.Dst.String(), link)
	}
	return out, nil
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}
