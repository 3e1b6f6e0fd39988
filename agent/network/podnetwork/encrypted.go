package podnetwork

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/model/clusternetwork"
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

func (n *Network) isEncrypted() bool { return n.cfg.Overlay == clusternetwork.OverlayWireGuard }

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
	if err := n.wireGuard.Ensure(n.mtu); err != nil {
		return err
	}
	return n.configureTunnel(wireguard.Interface)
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

// syncWireGuard accepts the peers that have a key. It routes to them and to their own addresses, unless they are pending.
func (n *Network) syncWireGuard() error {
	link, err := netlink.LinkByName(wireguard.Interface)
	if err != nil {
		return fmt.Errorf("find %s: %w", wireguard.Interface, err)
	}
	var members []wireguard.Peer
	var routed []netip.Prefix
	nodes := map[netip.Addr]bool{}
	for _, p := range n.peers {
		if p.Key == (wgtypes.Key{}) {
			continue
		}
		member := wireguard.Peer{Key: p.Key, AllowedIPs: n.allowedIPs(p)}
		members = append(members, member)
		if p.Pending {
			continue
		}
		routed = append(routed, member.AllowedIPs...)
		for _, a := range p.Blocked {
			if a.IsValid() { // The address is selected for WireGuard, but belongs to no peer.
				nodes[a] = true
			}
		}
	}
	// After a failure the interface drops packets, which is better than another route.
	errs := []error{n.wireGuard.Sync(n.privateKey, members)}
	for _, to := range routed {
		route := &netlink.Route{LinkIndex: link.Attrs().Index, Dst: ipNet(to), Protocol: routeProtocol}
		if to.IsSingleIP() {
			route.Table = nodeTable
			nodes[to.Addr()] = true
		}
		if err := netlink.RouteReplace(route); err != nil {
			errs = append(errs, fmt.Errorf("route to %s: %w", to, err))
		}
	}
	return errors.Join(append(errs, n.applyEncryptionRules(nodes), removeNodeRoutes(nodes))...)
}

// allowedIPs returns a peer's pod CIDRs, and its carried addresses.
func (n *Network) allowedIPs(p Peer) []netip.Prefix {
	allowed := []netip.Prefix{p.PodCIDR}
	if p.Second.IsValid() {
		allowed = append(allowed, p.Second.Masked())
	}
	for _, a := range p.Carried {
		if a.IsValid() && n.gatewayFor(hostPrefix(a)).IsValid() {
			allowed = append(allowed, hostPrefix(a))
		}
	}
	return allowed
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
