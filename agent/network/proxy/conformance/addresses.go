//go:build root

package conformance

import (
	"net"
	"net/netip"
)

// addresses holds the test topology's addresses in the family under test. Nodes always reach each other over
// IPv4.
type addresses struct {
	clusterCIDR, serviceCIDR netip.Prefix
	nodeIP, outsideIP        netip.Addr
	localhost                netip.Addr
	vip, nodePort            netip.AddrPort
	unallocated              netip.AddrPort // in the Service CIDR
	// many is the first cluster IP of a thousand additional Services.
	many netip.Addr
	// Load balancer addresses: the node's own IP, and a virtual IP that is routed to the node.
	ownAddress, givenAddress netip.AddrPort
}

// networks are the protocols that Services support.
var networks = []string{"tcp", "udp"}

var (
	firstPods  = netip.MustParsePrefix("10.244.0.0/16")
	firstNodes = []netip.Addr{netip.MustParseAddr("192.168.77.1"), netip.MustParseAddr("192.168.77.2")}
)

func addressesOf(isIPv6 bool) addresses {
	a := addresses{
		clusterCIDR: firstPods, serviceCIDR: netip.MustParsePrefix("10.96.0.0/12"),
		nodeIP: firstNodes[0], outsideIP: netip.MustParseAddr("192.168.77.9"), localhost: netip.MustParseAddr("127.0.0.1"),
		vip: netip.MustParseAddrPort("10.96.7.7:80"), unallocated: netip.MustParseAddrPort("10.96.9.9:80"),
		many: netip.MustParseAddr("10.100.0.0"), givenAddress: netip.MustParseAddrPort("203.0.113.7:80"),
	}
	if isIPv6 {
		a = addresses{
			clusterCIDR: netip.MustParsePrefix("fd00:10:244::/56"), serviceCIDR: netip.MustParsePrefix("fd00:10:96::/112"),
			nodeIP: netip.MustParseAddr("fd77::1"), outsideIP: netip.MustParseAddr("fd77::9"), localhost: netip.IPv6Loopback(),
			vip: netip.MustParseAddrPort("[fd00:10:96::77]:80"), unallocated: netip.MustParseAddrPort("[fd00:10:96::99]:80"),
			many: netip.MustParseAddr("fd00:10:96::1000"), givenAddress: netip.MustParseAddrPort("[2001:db8::7]:80"),
		}
	}
	a.nodePort, a.ownAddress = netip.AddrPortFrom(a.nodeIP, 30080), netip.AddrPortFrom(a.nodeIP, a.vip.Port())
	return a
}

// everywhere returns the wildcard address with a port.
func (a addresses) everywhere(port uint16) netip.AddrPort {
	if a.vip.Addr().Is6() {
		return netip.AddrPortFrom(netip.IPv6Unspecified(), port)
	}
	return netip.AddrPortFrom(netip.IPv4Unspecified(), port)
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// host returns the /32 or /128 of an address.
func host(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }
