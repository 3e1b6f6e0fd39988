package podnetwork

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/linux/netlist"
)

// Pod traffic to other nodes' own addresses gets nodeMark, and a rule sends it to the routing table nodeTable.
// The host's traffic to those addresses, which includes WireGuard's packets, uses the main table.
const (
	nodeMark     = 0x1000
	nodeTable    = 6448
	rulePriority = 90
)

// fallbackMetric is the metric of the route that rejects pod traffic for which there is no other route.
const fallbackMetric = 1 << 20

func (n *Network) isEncrypted() bool { return n.cfg.Overlay == OverlayWireGuard }

// WireGuard returns the node's WireGuard interface after Setup, or nil with another overlay.
func (n *Network) WireGuard() *wireguard.Device { return n.wireGuard }

// Close releases the Network. The kernel's state stays in place.
func (n *Network) Close() error {
	if n.wireGuard == nil {
		return nil
	}
	return n.wireGuard.Close()
}

func (n *Network) ensureWireGuard() (err error) {
	for _, r := range n.ranges() {
		route := &netlink.Route{Dst: ipNet(r.ClusterCIDR), Type: unix.RTN_UNREACHABLE, Priority: fallbackMetric, Protocol: routeProtocol}
		if err := netlink.RouteReplace(route); err != nil {
			return fmt.Errorf("add an unreachable route for %s: %w", r.ClusterCIDR, err)
		}
		if err := ensureNodeRule(familyOf(r.PodCIDR.Addr())); err != nil {
			return fmt.Errorf("add a routing rule (the kernel must support policy routing): %w", err)
		}
	}
	if n.wireGuard == nil {
		if n.wireGuard, err = wireguard.Open(wireguard.Config{StateDir: n.cfg.StateDir, Userspace: n.cfg.Userspace, Logger: n.logger}); err != nil {
			return err
		}
	}
	return n.wireGuard.Ensure(n.mtu)
}

// ensureNodeRule adds the rule with the protocol "kernel", because systemd-networkd deletes other rules when it
// starts. It removes the rule of an older version, which has no protocol.
func ensureNodeRule(family int) error {
	rule := nodeRule(family)
	rule.Protocol = unix.RTPROT_KERNEL
	if err := netlink.RuleAdd(rule); errors.Is(err, unix.EEXIST) {
		return nil
	} else if err != nil {
		return err
	}
	present, err := netlist.Whole(func() ([]netlink.Rule, error) {
		return netlink.RuleListFiltered(family, rule, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PRIORITY)
	})
	if err != nil || len(present) < 2 {
		return err
	}
	return netlink.RuleDel(nodeRule(family)) // the oldest match
}

func nodeRule(family int) *netlink.Rule {
	rule := netlink.NewRule()
	rule.Family, rule.Priority, rule.Table, rule.Mark, rule.Mask = family, rulePriority, nodeTable, nodeMark, new(uint32(nodeMark))
	return rule
}

// syncWireGuard routes to the peers that have a key, and to their own addresses.
func (n *Network) syncWireGuard(peers []Peer) error {
	link, err := netlink.LinkByName(wireguard.Interface)
	if err != nil {
		return fmt.Errorf("find %s: %w", wireguard.Interface, err)
	}
	var members []wireguard.Peer
	nodes := map[netip.Addr]bool{}
	for _, p := range peers {
		member := wireguard.Peer{Key: p.Key, AllowedIPs: []netip.Prefix{p.PodCIDR}}
		if p.Second.IsValid() {
			member.AllowedIPs = append(member.AllowedIPs, p.Second.Masked())
		}
		for _, a := range p.Carried {
			if a.IsValid() && n.gatewayFor(hostPrefix(a)).IsValid() {
				member.AllowedIPs, nodes[a] = append(member.AllowedIPs, hostPrefix(a)), true
			}
		}
		for _, a := range p.Blocked {
			if a.IsValid() { // The address is selected for WireGuard, but belongs to no peer.
				nodes[a] = true
			}
		}
		members = append(members, member)
	}
	// After a failure the interface drops packets, which is better than another route.
	errs := []error{n.wireGuard.Sync(n.privateKey, members)}
	for _, member := range members {
		for _, to := range member.AllowedIPs {
			route := &netlink.Route{LinkIndex: link.Attrs().Index, Dst: ipNet(to), Protocol: routeProtocol}
			if to.IsSingleIP() {
				route.Table = nodeTable
			}
			if err := netlink.RouteReplace(route); err != nil {
				errs = append(errs, fmt.Errorf("route to %s: %w", to, err))
			}
		}
	}
	return errors.Join(append(errs, n.applyEncryptionRules(nodes), removeNodeRoutes(nodes))...)
}

func removeNodeRoutes(keep map[netip.Addr]bool) error {
	present, err := netlist.RoutesLike(netlink.FAMILY_ALL, &netlink.Route{Table: nodeTable, Protocol: routeProtocol}, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PROTOCOL)
	for i := range present {
		if present[i].Dst != nil && !keep[addrOf(present[i].Dst.IP)] {
			present[i].Flags = 0 // The kernel rejects its own status flags.
			err = errors.Join(err, netlink.RouteDel(&present[i]))
		}
	}
	return err
}

// syncMixed serves a WireGuard node, whose peers may use any overlay. The node has a VXLAN interface only while a
// peer needs it.
func (n *Network) syncMixed(peers []Peer) error {
	by := map[string][]Peer{}
	for _, p := range peers {
		by[p.Overlay] = append(by[p.Overlay], p)
	}
	errs := []error{n.syncWireGuard(by[OverlayWireGuard]), n.syncRoutes(by[OverlayRoutes])}
	if len(by[OverlayVXLAN]) == 0 {
		return errors.Join(append(errs, deleteLink(vxlanDevice))...)
	}
	underlay, err := deviceOf(n.cfg.NodeIP)
	if err == nil {
		err = n.ensureVXLAN(underlay)
	}
	if err == nil && n.hasIPv6() {
		err = n.cfg.Sysctls.Set(ownSettings6(vxlanDevice)...)
	}
	for _, r := range n.ranges() {
		if err == nil {
			err = ensureAddress(vxlanDevice, hostPrefix(tunnelOf(r.PodCIDR)))
		}
	}
	if err == nil {
		err = n.syncVXLAN(by[OverlayVXLAN])
	}
	return errors.Join(append(errs, err)...)
}

// overlayTo returns how this node reaches a peer.
func (n *Network) overlayTo(p Peer) string {
	switch {
	case !n.isEncrypted():
		return n.cfg.Overlay
	case p.Key != wgtypes.Key{}:
		return OverlayWireGuard
	case p.Overlay == OverlayRoutes || p.Overlay == OverlayVXLAN || !p.PodCIDR.IsValid():
		return p.Overlay
	}
	// The peer has not published its overlay yet, or has an older version.
	routes, _ := netlink.RouteGet(p.Gateway().AsSlice())
	if slices.ContainsFunc(routes, func(r netlink.Route) bool { return addrOf(r.Gw) == p.NodeIP }) {
		return OverlayRoutes
	}
	return OverlayVXLAN
}

// removeWireGuard removes what the overlay wireguard created, except the unreachable routes.
func removeWireGuard(stateDir string) error {
	errs := []error{removeEncryptionRules(), wireguard.Remove(stateDir)}
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		err := netlink.RuleDel(nodeRule(family))
		for err == nil { // After a rollback, there are two.
			err = netlink.RuleDel(nodeRule(family))
		}
		if !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EAFNOSUPPORT) && !errors.Is(err, unix.EOPNOTSUPP) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
