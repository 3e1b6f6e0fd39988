package podnetwork

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
)

// ServeRanges routes additional Service CIDRs, so that host processes can reach them. The next SyncPeers
// removes the routes to CIDRs that are no longer listed.
func (n *Network) ServeRanges(ctx context.Context, ranges []netip.Prefix) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.extraServiceCIDRs = slices.DeleteFunc(slices.Clone(ranges), func(p netip.Prefix) bool { return !n.gatewayFor(p).IsValid() })
	return errors.Join(n.applyNetworkRules(), n.routeToServices(n.extraServiceCIDRs...))
}

// routeToServices gives connections to Services a source address that every node can reach. The service
// proxy's rules then forward them.
func (n *Network) routeToServices(ranges ...netip.Prefix) error {
	for _, p := range ranges {
		route := &netlink.Route{LinkIndex: n.bridge, Dst: ipNet(p), Protocol: routeProtocol}
		route.Src = n.gatewayFor(p).AsSlice()
		if p.Addr().Is4() {
			route.Scope = netlink.SCOPE_LINK
		}
		if err := netlink.RouteReplace(route); err != nil {
			return fmt.Errorf("add route to Service CIDR %s: %w", p, err)
		}
	}
	return nil
}

// gatewayFor returns the node's bridge address in the family of p. It is invalid if pods do not use that
// family.
func (n *Network) gatewayFor(p netip.Prefix) netip.Addr {
	for _, r := range n.ranges() {
		if r.PodCIDR.Addr().Is6() == p.Addr().Is6() {
			return gatewayOf(r.PodCIDR)
		}
	}
	return netip.Addr{}
}
