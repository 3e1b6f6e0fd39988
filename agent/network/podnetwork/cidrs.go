package podnetwork

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// Ranges holds the CIDRs of one address family.
type Ranges struct{ PodCIDR, ClusterCIDR, ServiceCIDR netip.Prefix }

func (c *Config) first() Ranges { return Ranges{c.PodCIDR, c.ClusterCIDR, c.ServiceCIDR} }

// ranges returns the CIDRs of each family that the node's pods use.
func (n *Network) ranges() []Ranges {
	if n.isDualStack() {
		return []Ranges{n.cfg.first(), n.cfg.Second}
	}
	return []Ranges{n.cfg.first()}
}

func (r Ranges) validate(isIPv6 bool) error {
	for name, p := range map[string]netip.Prefix{"pod": r.PodCIDR, "cluster": r.ClusterCIDR, "service": r.ServiceCIDR} {
		if !p.IsValid() || p.Addr().Is6() != isIPv6 {
			return fmt.Errorf("%s CIDR %q is invalid or has the wrong IP family", name, p)
		}
	}
	switch {
	case !r.ClusterCIDR.Contains(r.PodCIDR.Addr()):
		return fmt.Errorf("pod CIDR %s is not inside cluster CIDR %s", r.PodCIDR, r.ClusterCIDR)
	case r.ServiceCIDR.Overlaps(r.ClusterCIDR):
		return fmt.Errorf("the Service CIDR %s overlaps the cluster CIDR %s", r.ServiceCIDR, r.ClusterCIDR)
	}
	return nil
}

// ensureFamily enables forwarding for one family, assigns the bridge's address, and adds the route
// to the Service CIDR. That route gives the node's own connections a source address that every node can
// reach.
func (n *Network) ensureFamily(r Ranges, underlay netlink.Link) error {
	forward := n.forward4
	if r.PodCIDR.Addr().Is6() {
		forward = n.forward6
	}
	if err := forward(underlay); err != nil {
		return err
	}
	if err := ensureAddress(n.cfg.Bridge, netip.PrefixFrom(gatewayOf(r.PodCIDR), r.PodCIDR.Bits())); err != nil {
		return err
	}
	return n.routeToServices(r.ServiceCIDR)
}

// configureTunnel gives the interface of an overlay its settings and addresses.
func (n *Network) configureTunnel(device string) error {
	for _, r := range n.ranges() {
		settings := ownSettings4(device)
		if r.PodCIDR.Addr().Is6() {
			settings = ownSettings6(device)
		}
		if err := n.cfg.Sysctls.Set(settings...); err != nil {
			return err
		}
		// Masquerading uses the address of the output interface, so peers must route that address back here.
		if err := ensureAddress(device, hostPrefix(tunnelOf(r.PodCIDR))); err != nil {
			return err
		}
	}
	return nil
}

func ensureAddress(device string, address netip.Prefix) error {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return err
	}
	return setOnlyAddress(&netlink.Handle{}, link, address)
}

func (n *Network) forward4(netlink.Link) error {
	bridge := "net/ipv4/conf/" + n.cfg.Bridge
	settings := []string{forwarding + "=1", "net/ipv4/conf/all/send_redirects=0", bridge + "/send_redirects=0", bridge + "/route_localnet=1"}
	return n.cfg.Sysctls.Set(append(settings, ownSettings4(n.cfg.Bridge)...)...)
}

// ownSettings4 lets one of the agent's interfaces forward. A reply may arrive on another interface than its request
// took, so the reverse path filter is loose. The host's own interfaces keep their filter.
func ownSettings4(device string) []string {
	return []string{"net/ipv4/conf/" + device + "/forwarding=1", "net/ipv4/conf/" + device + "/rp_filter=2"}
}

// gatewayOf returns the node's address on the bridge, which is the pods' gateway.
func gatewayOf(podCIDR netip.Prefix) netip.Addr { return podCIDR.Masked().Addr().Next() }

// tunnelOf returns the node's address on the tunnel interface: the first of its pod CIDR. In IPv6 that is the
// subnet-router anycast address, so the last is used instead.
func tunnelOf(podCIDR netip.Prefix) netip.Addr {
	first := podCIDR.Masked().Addr()
	if first.Is4() {
		return first
	}
	return clusternetwork.LastAddress(podCIDR)
}

// hostPrefix returns the /32 or /128 of an address.
func hostPrefix(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// familyOf returns the netlink family of an address.
func familyOf(a netip.Addr) int {
	if a.Is6() {
		return netlink.FAMILY_V6
	}
	return netlink.FAMILY_V4
}

func familyName(a netip.Addr) string {
	if a.Is6() {
		return "IPv6"
	}
	return "IPv4"
}

// overheadOf returns the VXLAN overhead in bytes for the family of nodeIP.
func overheadOf(nodeIP netip.Addr) int {
	if nodeIP.Is6() {
		return 70
	}
	return 50
}
