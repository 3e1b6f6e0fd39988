package podnetwork

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// needsVXLAN reports whether the node has a VXLAN interface. With another overlay, it has one only while a peer needs it.
// The caller holds n.mu.
func (n *Network) needsVXLAN() bool {
	usesVXLAN := func(p Peer) bool { return p.Overlay == clusternetwork.OverlayVXLAN }
	return n.cfg.Overlay == clusternetwork.OverlayVXLAN || slices.ContainsFunc(n.peers, usesVXLAN)
}

// ensureVXLAN creates the VXLAN interface of the overlay, with its settings and addresses.
func (n *Network) ensureVXLAN(underlay netlink.Link) (netlink.Link, error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.HardwareAddr = vxlanDevice, n.mtuOf(clusternetwork.OverlayVXLAN, underlay), mac(vxlanMAC, n.cfg.NodeIP)
	link, err := ensureVXLANLink(&netlink.Vxlan{
		LinkAttrs: attrs, VxlanId: n.cfg.VNI, VtepDevIndex: underlay.Attrs().Index, SrcAddr: n.cfg.NodeIP.AsSlice(), Port: n.cfg.Port,
	})
	if err == nil {
		err = n.configureTunnel(vxlanDevice)
	}
	if err != nil {
		return nil, fmt.Errorf("set up %s: %w", vxlanDevice, err)
	}
	return link, nil
}

// ensureVXLANLink creates a VXLAN interface that learns no addresses: syncNeighbours writes the forwarding entries.
func ensureVXLANLink(want *netlink.Vxlan) (netlink.Link, error) {
	present, err := netlink.LinkByName(want.Name)
	if err == nil && sameVXLAN(present, want) {
		return present, netlink.LinkSetUp(present)
	}
	if err := deleteLink(want.Name); err != nil {
		return nil, err
	}
	if err := netlink.LinkAdd(want); err != nil {
		return nil, fmt.Errorf("add: %w", err)
	}
	if err := netlink.LinkSetUp(want); err != nil {
		return nil, fmt.Errorf("listen on UDP port %d, which must be free: %w", want.Port, err)
	}
	return want, nil
}

func sameVXLAN(link netlink.Link, want *netlink.Vxlan) bool {
	got, ok := link.(*netlink.Vxlan)
	return ok && got.VxlanId == want.VxlanId && got.Port == want.Port && got.VtepDevIndex == want.VtepDevIndex &&
		got.SrcAddr.Equal(want.SrcAddr) && !got.Learning && got.MTU == want.MTU &&
		got.HardwareAddr.String() == want.HardwareAddr.String()
}

// syncVXLAN routes to the peers that this node reaches through VXLAN. The caller holds n.mu.
func (n *Network) syncVXLAN() error {
	if !n.needsVXLAN() {
		return nil
	}
	underlay, err := deviceOf(n.cfg.NodeIP)
	if err != nil {
		return err
	}
	link, err := n.ensureVXLAN(underlay)
	if err != nil {
		return err
	}
	index := link.Attrs().Index
	var entries []*netlink.Neigh
	var routed []netip.Prefix
	for _, p := range n.peers {
		if p.Overlay != clusternetwork.OverlayVXLAN {
			continue
		}
		var hops []netip.Addr
		for pods := range p.nextHops() {
			hops = append(hops, tunnelOf(pods))
			if p.path() == clusternetwork.OverlayVXLAN {
				routed = append(routed, pods)
			}
		}
		entries = append(entries, vxlanNeighbours(index, p.NodeIP, mac(vxlanMAC, p.NodeIP), hops)...)
	}
	errs := []error{syncNeighbours(index, entries)}
	for _, pods := range routed {
		if err := routeOverVXLAN(index, pods); err != nil {
			errs = append(errs, fmt.Errorf("route to %s: %w", pods, err))
		}
	}
	return errors.Join(errs...)
}

func routeOverVXLAN(index int, pods netip.Prefix) error {
	route := &netlink.Route{LinkIndex: index, Dst: ipNet(pods), Gw: tunnelOf(pods).AsSlice(), Flags: int(netlink.FLAG_ONLINK), Protocol: routeProtocol}
	err := netlink.RouteReplace(route)
	if !errors.Is(err, unix.EINVAL) || pods.Addr().Is4() {
		return err
	}
	// Linux 6.1 rejects an IPv6 gateway while the previous overlay's route covers it, so move that route first.
	if err := netlink.RouteReplace(&netlink.Route{LinkIndex: index, Dst: route.Dst, Protocol: routeProtocol}); err != nil {
		return err
	}
	return netlink.RouteReplace(route)
}

// vxlanNeighbours returns the FDB entry of a tunnel's remote end, and a neighbour entry for each next hop at that end.
func vxlanNeighbours(index int, remote netip.Addr, hardware net.HardwareAddr, hops []netip.Addr) []*netlink.Neigh {
	entries := []*netlink.Neigh{{
		LinkIndex: index, Family: unix.AF_BRIDGE, State: netlink.NUD_PERMANENT, Flags: netlink.NTF_SELF, IP: remote.AsSlice(), HardwareAddr: hardware,
	}}
	for _, hop := range hops {
		entries = append(entries, &netlink.Neigh{
			LinkIndex: index, Family: familyOf(hop), State: netlink.NUD_PERMANENT, Type: unix.RTN_UNICAST, IP: hop.AsSlice(), HardwareAddr: hardware,
		})
	}
	return entries
}

// syncNeighbours makes these the only permanent entries of an interface.
func syncNeighbours(index int, entries []*netlink.Neigh) error {
	keep := make(map[string]bool, len(entries))
	for _, e := range entries {
		if err := netlink.NeighSet(e); err != nil {
			return fmt.Errorf("add neighbour entry for %s: %w", e.IP, err)
		}
		keep[neighbourKey(e)] = true
	}
	return removeNeighbours(index, keep)
}

func neighbourKey(e *netlink.Neigh) string {
	return fmt.Sprintf("%d %s %s", e.Family, e.IP, e.HardwareAddr)
}

func removeNeighbours(index int, keep map[string]bool) error {
	var errs []error
	families := []int{unix.AF_BRIDGE, unix.AF_INET}
	if HasIPv6() {
		families = append(families, unix.AF_INET6)
	}
	for _, family := range families {
		present, err := netlist.Neighbours(index, family)
		if err != nil {
			errs = append(errs, fmt.Errorf("list neighbour entries: %w", err))
			continue
		}
		for i := range present {
			e := &present[i]
			e.Family = family
			if keep[neighbourKey(e)] || e.State&netlink.NUD_PERMANENT == 0 {
				continue
			}
			if err := netlink.NeighDel(e); err != nil && !errors.Is(err, unix.ENOENT) {
				errs = append(errs, fmt.Errorf("delete neighbour entry %s: %w", e.IP, err))
			}
		}
	}
	return errors.Join(errs...)
}
