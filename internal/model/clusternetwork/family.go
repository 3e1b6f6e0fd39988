package clusternetwork

import (
	"net/netip"

	"github.com/musterhq/muster/internal/process/badflag"
)

// family holds what differs between IPv4 and IPv6.
type family struct {
	name string
	// defaults are the default CIDRs.
	defaults Ranges
	// maxNodeMask is the longest prefix of a node's pod CIDR. It allows 13 pods for IPv4. For IPv6 it covers
	// all the addresses that a node ever assigns.
	maxNodeMask int
	// maxServiceMask is the longest prefix of a Service CIDR. For IPv4 it fits DNS and a few other Services.
	maxServiceMask int
}

var (
	ipv4 = family{"IPv4", Ranges{
		PodCIDR: netip.MustParsePrefix("10.244.0.0/16"), NodeMaskSize: 24, ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"),
	}, 28, 28}
	// A node gets a /64, as in Kubernetes.
	ipv6 = family{"IPv6", Ranges{
		PodCIDR: netip.MustParsePrefix("fd00:10:244::/56"), NodeMaskSize: 64, ServiceCIDR: netip.MustParsePrefix("fd00:10:96::/112"),
	}, podPrefixBits, 112}
)

// podPrefixBits is the prefix within a node's IPv6 pod CIDR from which pods get addresses. It has the size of
// an IPv4 /24, so each address has an IPv4 counterpart.
const podPrefixBits = 120

func familyOf(p netip.Prefix) family {
	if p.Addr().Is6() {
		return ipv6
	}
	return ipv4
}

func (f family) other() family {
	if f.name == ipv6.name {
		return ipv4
	}
	return ipv6
}

// PodPlaces returns the part of a node's pod CIDR from which pods get addresses.
func PodPlaces(nodes netip.Prefix) netip.Prefix {
	if nodes.Addr().Is6() && nodes.Bits() < podPrefixBits {
		return netip.PrefixFrom(nodes.Addr(), podPrefixBits)
	}
	return nodes
}

// reserved holds the special-purpose ranges: "this network", loopback, link-local, multicast and so on (RFC
// 6890).
var reserved = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("127.0.0.0/8"),
	netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("224.0.0.0/3"),
	netip.MustParsePrefix("::/8"), netip.MustParsePrefix("fe80::/10"), netip.MustParsePrefix("ff00::/8"),
}

// parse parses a flag's CIDR of this family. An empty text means the default.
func (f family) parse(flag, text string, defaults netip.Prefix) (netip.Prefix, error) {
	if text == "" {
		return defaults, nil
	}
	p, err := netip.ParsePrefix(text)
	switch {
	case err != nil:
		return p, badflag.Errorf(flag, "--%s %q is not a valid CIDR; use a CIDR like %s", flag, text, defaults)
	case familyOf(p).name != f.name:
		return p, badflag.Errorf(flag, "--%s: %s must be an %s CIDR in this position; use a CIDR like %s", flag, text, f.name, defaults)
	case p != p.Masked():
		return p, badflag.Errorf(flag, "--%s %s is not aligned to a /%d; did you mean %s?", flag, text, p.Bits(), p.Masked())
	}
	for _, r := range reserved {
		if r.Overlaps(p) {
			return p, badflag.Errorf(flag, "--%s %s: %s is a reserved range; use a CIDR like %s", flag, text, r, defaults)
		}
	}
	return p, nil
}

// LastAddress returns the highest address of a CIDR.
func LastAddress(cidr netip.Prefix) netip.Addr {
	raw := cidr.Masked().Addr().AsSlice()
	for bit := cidr.Bits(); bit < 8*len(raw); bit++ {
		raw[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(raw)
	return last
}
