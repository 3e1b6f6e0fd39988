package podnetwork

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/internal/linux/netlist"
)

// Peer is another node of the cluster.
type Peer struct {
	Node    string
	NodeIP  netip.Addr
	PodCIDR netip.Prefix
	// Second is the peer's pod CIDR of the secondary family in a dual-stack cluster. SecondIP is the next hop
	// for it with direct routes.
	Second   netip.Prefix
	SecondIP netip.Addr
	// Only a node with OverlayWireGuard uses the remaining fields. Key is the peer's public key, or zero, and
	// Carried are those of its own addresses that pods reach through WireGuard. Pod traffic to its Blocked
	// addresses is dropped. Overlay is the overlay of a peer without a key, if known.
	Key              wgtypes.Key   `json:",omitzero"`
	Carried, Blocked [2]netip.Addr `json:",omitzero"`
	Overlay          string
}

// Gateway returns the peer's own address in the pod network, of the primary family.
func (p Peer) Gateway() netip.Addr { return gatewayOf(p.PodCIDR) }

// nextHops maps the peer's pod CIDRs to its node address of the same family.
func (p Peer) nextHops() map[netip.Prefix]netip.Addr {
	out := map[netip.Prefix]netip.Addr{p.PodCIDR: p.NodeIP}
	if p.Second.IsValid() {
		out[p.Second] = p.SecondIP
	}
	return out
}

// ensureVXLAN creates the VXLAN interface. Learning is disabled: SyncPeers writes the forwarding entries.
func (n *Network) ensureVXLAN(underlay netlink.Link) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.HardwareAddr = vxlanDevice, n.mtuOf(OverlayVXLAN, underlay), mac(vxlanMAC, n.cfg.NodeIP)
	want := &netlink.Vxlan{LinkAttrs: attrs, VxlanId: n.cfg.VNI, VtepDevIndex: underlay.Attrs().Index,
		SrcAddr: n.cfg.NodeIP.AsSlice(), Port: n.cfg.Port, Learning: false}
	present, err := netlink.LinkByName(vxlanDevice)
	if err == nil && !sameVXLAN(present, want) {
		if err := netlink.LinkDel(present); err != nil {
			return fmt.Errorf("delete interface with outdated settings: %w", err)
		}
	}
	var link netlink.Link = want
	switch {
	case err == nil && sameVXLAN(present, want):
		link = present
	case err == nil || errors.As(err, &netlink.LinkNotFoundError{}):
		if err := netlink.LinkAdd(want); err != nil {
			return fmt.Errorf("add: %w", err)
		}
	default:
		return err
	}
	return netlink.LinkSetUp(link)
}

func sameVXLAN(link netlink.Link, want *netlink.Vxlan) bool {
	got, ok := link.(*netlink.Vxlan)
	return ok && got.VxlanId == want.VxlanId && got.Port == want.Port && got.VtepDevIndex == want.VtepDevIndex &&
		got.SrcAddr.Equal(want.SrcAddr) && !got.Learning && got.MTU == want.MTU &&
		got.HardwareAddr.String() == want.HardwareAddr.String()
}

// SyncPeers makes the pods of exactly these nodes reachable. This node may be
// among them.
func (n *Network) SyncPeers(ctx context.Context, peers []Peer) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	wanted := make([]Peer, 0, len(peers))
	for _, p := range peers {
		p.PodCIDR = p.PodCIDR.Masked()
		p.Overlay = n.overlayTo(p)
		// WireGuard nodes behind different NATs can have the same address.
		if p.NodeIP == n.cfg.NodeIP && p.Overlay != OverlayWireGuard || p.PodCIDR == n.cfg.PodCIDR {
			continue
		}
		if !p.NodeIP.IsValid() || !p.PodCIDR.IsValid() || familyOf(p.NodeIP) != familyOf(n.cfg.NodeIP) || familyOf(p.PodCIDR.Addr()) != familyOf(n.cfg.NodeIP) {
			continue // The node has no address or pod CIDR yet.
		}
		if !n.isDualStack() || p.Overlay == OverlayRoutes && !p.SecondIP.IsValid() {
			p.Second = netip.Prefix{}
		}
		wanted = append(wanted, p)
	}
	n.peers = wanted
	if n.isEncrypted() {
		n.privateKey = n.cfg.PrivateKey()
	}
	return n.applyPeers()
}

// applyPeers writes n.peers to the kernel. The caller holds n.mu.
func (n *Network) applyPeers() error {
	sync := map[string]func([]Peer) error{OverlayVXLAN: n.syncVXLAN, OverlayWireGuard: n.syncMixed, OverlayRoutes: n.syncRoutes}[n.cfg.Overlay]
	err := sync(n.peers)
	if !n.isEncrypted() && !n.unencrypted {
		removeErr := removeWireGuard(n.cfg.StateDir)
		n.unencrypted, err = removeErr == nil, errors.Join(err, removeErr)
	}
	if err := errors.Join(err, n.removeRoutes(n.peers)); err != nil {
		return fmt.Errorf("sync peers: %w", err)
	}
	return nil
}

func (n *Network) syncRoutes(peers []Peer) error {
	var errs []error
	for _, p := range peers {
		for pods, machine := range p.nextHops() {
			route := &netlink.Route{Dst: ipNet(pods), Gw: machine.AsSlice(), Protocol: routeProtocol}
			if err := netlink.RouteReplace(route); err != nil { // A node may be on another segment in just one family.
				errs = append(errs, fmt.Errorf("route to node %s via %s: %w", p.Node, machine, err))
			}
		}
	}
	return errors.Join(errs...)
}

func (n *Network) syncVXLAN(peers []Peer) error {
	link, err := netlink.LinkByName(vxlanDevice)
	if err != nil {
		return fmt.Errorf("find %s: %w", vxlanDevice, err)
	}
	index := link.Attrs().Index
	keep := make(map[string]bool, 2*len(peers))
	for _, p := range peers {
		for _, e := range peerNeighbours(index, p) {
			if err := netlink.NeighSet(e); err != nil {
				return fmt.Errorf("add neighbour entry for node %s: %w", p.Node, err)
			}
			keep[neighbourKey(e)] = true
		}
		for pods := range p.nextHops() {
			if err := routeOverVXLAN(index, pods); err != nil {
				return fmt.Errorf("route to node %s: %w", p.Node, err)
			}
		}
	}
	return removeNeighbours(index, keep)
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

// peerNeighbours returns a peer's FDB entry, and a neighbour entry for each of its pod CIDRs.
func peerNeighbours(index int, p Peer) []*netlink.Neigh {
	hardware := mac(vxlanMAC, p.NodeIP)
	out := []*netlink.Neigh{{LinkIndex: index, Family: unix.AF_BRIDGE, State: netlink.NUD_PERMANENT, Flags: netlink.NTF_SELF,
		IP: p.NodeIP.AsSlice(), HardwareAddr: hardware}}
	for pods := range p.nextHops() {
		out = append(out, &netlink.Neigh{LinkIndex: index, Family: familyOf(pods.Addr()), State: netlink.NUD_PERMANENT, Type: unix.RTN_UNICAST,
			IP: tunnelOf(pods).AsSlice(), HardwareAddr: hardware})
	}
	return out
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

// removeRoutes removes our routes, except those to these peers and to Services.
func (n *Network) removeRoutes(keep []Peer) error {
	wanted := map[string]bool{}
	for _, r := range n.ranges() {
		wanted[r.ServiceCIDR.Masked().String()] = true
		wanted[r.ClusterCIDR.Masked().String()] = n.isEncrypted()
	}
	for _, p := range n.extraServiceCIDRs {
		wanted[p.String()] = true
	}
	for _, p := range keep {
		wanted[p.PodCIDR.String()], wanted[p.Second.Masked().String()] = true, true
	}
	return removeRoutes(wanted)
}

// removeRoutes removes our routes to all but the wanted networks.
func removeRoutes(wanted map[string]bool) error {
	families := []int{netlink.FAMILY_V4}
	if HasIPv6() {
		families = append(families, netlink.FAMILY_V6)
	}
	var errs []error
	for _, family := range families {
		present, err := netlist.RoutesLike(family, &netlink.Route{Protocol: routeProtocol}, netlink.RT_FILTER_PROTOCOL)
		if err != nil {
			return fmt.Errorf("list routes: %w", err)
		}
		for i := range present {
			if present[i].Dst != nil && wanted[present[i].Dst.String()] {
				continue
			}
			present[i].Flags &= int(netlink.FLAG_ONLINK) // The kernel rejects its own status flags, such as linkdown.
			if err := netlink.RouteDel(&present[i]); err != nil && !errors.Is(err, unix.ESRCH) {
				errs = append(errs, fmt.Errorf("delete route to %s: %w", present[i].Dst, err))
			}
		}
	}
	return errors.Join(errs...)
}
