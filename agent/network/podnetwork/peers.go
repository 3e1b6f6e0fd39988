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
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// MaxOtherAddresses limits Peer.OtherAddresses.
const MaxOtherAddresses = 8

// Peer is another node of the cluster.
type Peer struct {
	Node    string
	NodeIP  netip.Addr
	PodCIDR netip.Prefix
	// Second is the peer's pod CIDR of the secondary family in a dual-stack cluster. SecondIP is the next hop
	// for it with direct routes.
	Second   netip.Prefix
	SecondIP netip.Addr
	// Only a node with WireGuard uses the next three fields. Key is the peer's public key, or zero, and
	// Carried are those of its own addresses that pods reach through WireGuard. Pod traffic to its Blocked
	// addresses is dropped.
	Key              wgtypes.Key   `json:",omitzero"`
	Carried, Blocked [2]netip.Addr `json:",omitzero"`
	// Overlay is the unencrypted overlay that this node uses with the peer, or accepts from a peer with a key during a
	// switch. If it is empty, this node chooses.
	Overlay string
	// Pending keeps sending through Overlay to a peer with a key, until WireGuard is known to work.
	Pending bool `json:",omitzero"`
	// HasClientTunnel is true if the peer's agent has a client tunnel.
	HasClientTunnel bool `json:",omitzero"`
	// OtherAddresses are those of the peer's other interfaces, followed by zero addresses.
	OtherAddresses [MaxOtherAddresses]netip.Addr `json:",omitzero"`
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

// podsLike returns the peer's pod CIDR in the IP family of another CIDR. The result is invalid if the peer has none.
func (p Peer) podsLike(other netip.Prefix) netip.Prefix {
	if p.PodCIDR.Addr().Is6() == other.Addr().Is6() {
		return p.PodCIDR
	}
	return p.Second
}

// path returns the overlay through which this node sends to a peer that SyncPeers has accepted.
func (p Peer) path() string {
	if p.Key != (wgtypes.Key{}) && !p.Pending {
		return clusternetwork.OverlayWireGuard
	}
	return p.Overlay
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
		if !n.isEncrypted() {
			p.Key = wgtypes.Key{}
		}
		p.Overlay = n.overlayTo(p)
		// WireGuard nodes behind different NATs can have the same address.
		if (p.NodeIP == n.cfg.NodeIP && p.path() != clusternetwork.OverlayWireGuard) || p.PodCIDR == n.cfg.PodCIDR {
			continue
		}
		if !p.NodeIP.IsValid() || !p.PodCIDR.IsValid() || familyOf(p.NodeIP) != familyOf(n.cfg.NodeIP) || familyOf(p.PodCIDR.Addr()) != familyOf(n.cfg.NodeIP) {
			continue // The node has no address or pod CIDR yet.
		}
		if !n.isDualStack() || (p.path() == clusternetwork.OverlayRoutes && !p.SecondIP.IsValid()) {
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

// applyPeers writes n.peers to the kernel. It accepts a peer's packets before it sends any. The caller holds n.mu.
func (n *Network) applyPeers() error {
	// The client tunnel's routes precede the rules that select them, so that no connection changes its path.
	errs := []error{n.syncClientTunnel(), n.applyNetworkRules(), n.syncVXLAN(), n.syncRoutes()}
	switch {
	case n.isEncrypted():
		errs = append(errs, n.syncWireGuard())
	case !n.unencrypted:
		err := removeWireGuard(n.cfg.StateDir)
		n.unencrypted = err == nil
		errs = append(errs, err)
	}
	if !n.needsVXLAN() { // Its routes have been replaced.
		errs = append(errs, deleteLink(vxlanDevice))
	}
	errs = append(errs, n.removeRoutes(n.peers))
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("sync peers: %w", err)
	}
	return nil
}

// overlayTo returns the value of Peer.Overlay that applies.
func (n *Network) overlayTo(p Peer) string {
	isPlain := p.Overlay == clusternetwork.OverlayRoutes || p.Overlay == clusternetwork.OverlayVXLAN
	switch {
	case isPlain:
		return p.Overlay
	case !n.isEncrypted():
		return n.cfg.Overlay
	case p.Key != wgtypes.Key{}:
		return clusternetwork.OverlayWireGuard
	case p.PodCIDR.IsValid() && RoutedOverlay(p) == clusternetwork.OverlayRoutes: // The peer has not published its overlay yet.
		return clusternetwork.OverlayRoutes
	}
	return clusternetwork.OverlayVXLAN
}

func (n *Network) syncRoutes() error {
	var errs []error
	for _, p := range n.peers {
		if p.path() != clusternetwork.OverlayRoutes {
			continue
		}
		for pods, machine := range p.nextHops() {
			route := &netlink.Route{Dst: ipNet(pods), Gw: machine.AsSlice(), Protocol: routeProtocol}
			if err := netlink.RouteReplace(route); err != nil { // A node may be on another segment in just one family.
				errs = append(errs, fmt.Errorf("route to node %s via %s: %w", p.Node, machine, err))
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
