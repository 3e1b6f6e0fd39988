package machine

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// link and route are in the JSON output of ip.
type link struct {
	Name      string `json:"ifname"`
	Addresses []struct {
		Local     string `json:"local"`
		Bits      int    `json:"prefixlen"`
		Temporary bool   `json:"temporary"`
	} `json:"addr_info"`
}

type route struct {
	Link   string     `json:"dev"`
	Source netip.Addr `json:"prefsrc"`
}

// isLocal reports whether an interface serves only the machine's own containers and guests.
func (l link) isLocal() bool {
	prefixes := []string{"lo", "muster", "docker", "br-", "virbr", "podman", "lxdbr", "lxcbr", "cni", "flannel", "kube-"}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(l.Name, prefix) })
}

// rankAddresses puts the address that SSH reached first, and then those of the default route's interface.
func rankAddresses(links []link, routes []route, reached, chosen netip.Addr) []netip.Prefix {
	var first, routed, others []netip.Prefix
	for _, l := range links {
		for _, a := range l.Addresses {
			address, err := netip.ParseAddr(a.Local)
			prefix := netip.PrefixFrom(address, a.Bits)
			switch {
			case err != nil || !address.IsGlobalUnicast() || a.Temporary:
			case address == reached || address == chosen:
				first = append(first, prefix)
			case len(routes) > 0 && l.Name == routes[0].Link:
				routed = append(routed, prefix)
			case !l.isLocal():
				others = append(others, prefix)
			}
		}
	}
	return slices.Concat(first, routed, others)
}

// isShared reports whether an address is in the CIDR of carrier-grade NAT, which VPNs such as Tailscale use.
func isShared(address netip.Addr) bool {
	return netip.MustParsePrefix("100.64.0.0/10").Contains(address.Unmap())
}

func isPublic(address netip.Addr) bool {
	return address.IsGlobalUnicast() && !address.IsPrivate() && !isShared(address)
}

func (f facts) has(address netip.Addr) bool {
	return slices.ContainsFunc(f.addresses, func(p netip.Prefix) bool { return p.Addr() == address })
}

// hasHost reports whether the machine has the IP address of HOST:PORT.
func (f facts) hasHost(address string) bool {
	parsed, err := netip.ParseAddrPort(address)
	return err == nil && f.has(parsed.Addr())
}

// prefer returns the matching addresses, or all addresses if none matches.
func prefer(addresses []netip.Prefix, matches func(netip.Prefix) bool) []netip.Prefix {
	if !slices.ContainsFunc(addresses, matches) {
		return addresses
	}
	return slices.DeleteFunc(slices.Clone(addresses), func(p netip.Prefix) bool { return !matches(p) })
}

// chooseAddress sets the machine's address. server is the address of a server, or invalid for the first server.
func (m *machine) chooseAddress(machines []*machine, known []peer, server netip.Addr) error {
	if m.Address.IsValid() && !m.has(m.Address) {
		return fmt.Errorf("%s is on none of its interfaces: for a public address that is forwarded to the machine, write %s,external-ip=%[1]s",
			m.Address, m.Destination)
	}
	if len(m.addresses) == 0 {
		return errors.New("the machine has no address that other machines could reach: connect it to a network")
	}
	choices := prefer(m.addresses, func(p netip.Prefix) bool { return p.Addr() == m.Address })
	choices = prefer(choices, func(p netip.Prefix) bool {
		return slices.ContainsFunc(known, func(other peer) bool { return other.name == m.Name && other.address == p.Addr() })
	})
	choices = prefer(choices, func(p netip.Prefix) bool { return p.Addr().Is6() == server.Is6() })
	// Every guest of VirtualBox and QEMU has this address, also one that is added later.
	choices = prefer(choices, func(p netip.Prefix) bool { return p.Addr().String() != "10.0.2.15" })
	choices = prefer(choices, func(p netip.Prefix) bool {
		return !slices.ContainsFunc(machines, func(other *machine) bool { return other != m && other.has(p.Addr()) }) &&
			!slices.ContainsFunc(known, func(other peer) bool { return other.address == p.Addr() })
	})
	choices = prefer(choices, func(p netip.Prefix) bool { return p.Contains(server) })
	choices = prefer(choices, func(p netip.Prefix) bool { return server.IsValid() && isPublic(p.Addr()) == isPublic(server) })
	choices = prefer(choices, func(p netip.Prefix) bool { return server.IsValid() && isShared(p.Addr()) == isShared(server) })
	m.subnet = choices[0]
	return nil
}
