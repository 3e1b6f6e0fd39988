package provision

import (
	"net"
	"net/netip"

	"github.com/musterhq/muster/internal/membership/join"
)

// MemberAddress returns the configured address of the member in dataDir, or its substitute if the machine has lost that
// address. DHCP can change an address that is configured. A machine that has not joined gets no
// substitute, because its address may be mistyped. mustBeLocal is false if the address may be forwarded to the machine.
func MemberAddress(dataDir, configured string, mustBeLocal bool) string {
	address, err := netip.ParseAddr(configured)
	member, _ := join.IsMember(dataDir) // The member reports a damaged file.
	if err != nil || !member {
		return configured
	}
	if other := Substitute(address, mustBeLocal); other.IsValid() {
		return other.String()
	}
	return configured
}

// Substitute returns the machine's address in the subnet of a lost address. With anySubnet, a private address can also be
// replaced by the machine's only address, if that is private too. The result is invalid if nothing replaces the address.
func Substitute(lost netip.Addr, anySubnet bool) netip.Addr {
	return substitute(lost, anySubnet, subnets(), source)
}

// subnet is an address of this machine, with its prefix length.
type subnet struct {
	netip.Prefix
	device string
}

func substitute(lost netip.Addr, anySubnet bool, own []subnet, source func(netip.Addr) (netip.Addr, error)) netip.Addr {
	var candidates []subnet
	for _, s := range own {
		if s.Addr() == lost || lost.IsLoopback() {
			return netip.Addr{}
		}
		if s.Addr().IsGlobalUnicast() && s.Addr().Is6() == lost.Is6() && !isVirtual(s.device) {
			candidates = append(candidates, s)
		}
	}
	routed, _ := source(lost) // An invalid address matches no candidate.
	for _, s := range candidates {
		if s.Addr() == routed && s.Contains(lost) {
			return routed
		}
	}
	if anySubnet && len(candidates) == 1 && lost.IsPrivate() && candidates[0].Addr().IsPrivate() {
		return candidates[0].Addr()
	}
	return netip.Addr{}
}

// subnets skips the interfaces that it cannot read.
func subnets() (own []subnet) {
	devices, _ := net.Interfaces()
	for _, device := range devices {
		addresses, _ := device.Addrs()
		for _, a := range addresses {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil {
				own = append(own, subnet{prefix, device.Name})
			}
		}
	}
	return own
}
