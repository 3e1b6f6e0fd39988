package provision

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/process/badflag"
)

// AddressHints help to choose the address at which other members reach this machine.
type AddressHints struct {
	// Before are the member's possible former addresses. One that the machine still has is kept, even if a
	// VPN has since taken over the default route.
	Before []string
	// Servers are the cluster's server addresses. A multi-homed machine uses the network that routes to them.
	Servers []string
	// IPv6 is true if a new cluster uses IPv6 between machines. For an existing cluster, the addresses above
	// decide.
	IPv6 bool
}

// isIPv6 reports whether the cluster uses IPv6 between machines, that is, all known addresses are IPv6.
func (c AddressHints) isIPv6() bool {
	six := c.IPv6
	for _, text := range append(slices.Clone(c.Servers), c.Before...) {
		if a, err := netip.ParseAddr(text); err == nil {
			six = a.Is6()
			if !six {
				return false
			}
		}
	}
	return six
}

// KnownServers returns the server addresses in a member's directory and join token. Either may be missing.
func KnownServers(dataDir, token string) []string {
	var addresses, out []string
	if m, err := join.LoadMembership(dataDir); err == nil {
		addresses = m.APIAddresses
	}
	if t, err := join.ParseToken(token); err == nil {
		addresses = append(addresses, t.Candidates()...)
	}
	for _, address := range addresses {
		if host, _, err := net.SplitHostPort(address); err == nil {
			out = append(out, host)
		}
	}
	return out
}

// HostAddress returns the address at which other members reach this machine: the flag's value, or else one
// chosen from the hints or the default route.
func HostAddress(flag, given string, c AddressHints) (netip.Addr, error) {
	if given != "" {
		address, err := netip.ParseAddr(given)
		if err != nil {
			return netip.Addr{}, badflag.Errorf(flag, "--%s: %w", flag, err)
		}
		return address, nil
	}
	present, err := presentAddresses()
	if err == nil {
		var address netip.Addr
		if address, err = c.choose(present, source); err == nil {
			return address, nil
		}
	}
	return netip.Addr{}, fmt.Errorf("detect this machine's address (specify it with --%s): %w", flag, err)
}

// SourceAddress returns the source address of the route to the servers, or of the default route.
func SourceAddress(servers []string) (netip.Addr, error) {
	present, err := presentAddresses()
	if err != nil {
		return netip.Addr{}, err
	}
	return AddressHints{Servers: servers}.toward(present, source)
}

// These documentation addresses select the default routes (RFC 5737, RFC 3849).
var (
	defaultRouteProbe  = netip.MustParseAddr("192.0.2.1")
	defaultRouteProbe6 = netip.MustParseAddr("2001:db8::1")
)

// choose picks an address. present maps the machine's addresses to their interfaces, and source returns the
// source address for a destination.
func (c AddressHints) choose(present map[netip.Addr]string, source func(netip.Addr) (netip.Addr, error)) (netip.Addr, error) {
	address, err := c.toward(present, source)
	var had []netip.Addr
	for _, text := range c.Before {
		if a, err := netip.ParseAddr(text); err == nil && present[a] != "" && !a.IsLoopback() {
			had = append(had, a)
		}
	}
	if len(had) > 0 && !slices.Contains(had, address) {
		return had[0], nil
	}
	if err == nil || len(c.Before) > 0 { // its network may not be up yet
		return address, err
	}
	var others []string
	six := c.isIPv6()
	other := false // of the other family
	for a, device := range present {
		switch {
		case !a.IsGlobalUnicast() || isVirtual(device):
		case a.Is6() == six:
			address, others = a, append(others, fmt.Sprintf("%s (%s)", a, device))
		default:
			other = true
		}
	}
	switch {
	case len(others) == 1:
		return address, nil
	case len(others) == 0 && other && len(c.Servers) > 0:
		return netip.Addr{}, fmt.Errorf("the machine has no address in the IP family of the cluster's servers, such as %s: %w", c.Servers[0], err)
	case len(others) == 0 && other && !six:
		return netip.Addr{}, fmt.Errorf("the machine has only IPv6: to create an IPv6-only cluster, set --%s to an IPv6 CIDR, such as fd00:10:244::/56", clusternetwork.PodFlag)
	}
	if len(others) == 0 {
		return netip.Addr{}, fmt.Errorf("there is no default route (%w), and no address that other machines could reach", err)
	}
	slices.Sort(others)
	return netip.Addr{}, fmt.Errorf("there is no default route (%w), and several addresses to choose from: %s", err, strings.Join(others, ", "))
}

func (c AddressHints) toward(present map[netip.Addr]string, source func(netip.Addr) (netip.Addr, error)) (netip.Addr, error) {
	for _, text := range c.Servers {
		server, err := netip.ParseAddr(text)
		if err != nil || present[server] != "" {
			continue // a name, or this machine itself
		}
		if a, err := source(server); err == nil && !a.IsLoopback() {
			return a, nil
		}
	}
	if c.isIPv6() {
		return source(defaultRouteProbe6)
	}
	return source(defaultRouteProbe)
}

// virtualPrefixes are the name prefixes of container and VM interfaces, which other machines cannot reach.
var virtualPrefixes = []string{"muster", "docker", "br-", "veth", "virbr", "lxc", "lxd", "cni", "podman"}

func isVirtual(device string) bool {
	return slices.ContainsFunc(virtualPrefixes, func(prefix string) bool { return strings.HasPrefix(device, prefix) })
}

// source returns the source address for packets to a destination.
func source(to netip.Addr) (netip.Addr, error) {
	// Connecting a UDP socket sends nothing; it only chooses a route.
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9)))
	if err != nil {
		return netip.Addr{}, err
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}

func presentAddresses() (map[netip.Addr]string, error) {
	devices, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	out := map[netip.Addr]string{}
	for _, device := range devices {
		addresses, err := device.Addrs()
		if err != nil {
			continue // the interface was removed
		}
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				out[p.Addr()] = device.Name
			}
		}
	}
	if len(out) == 0 {
		return nil, errors.New("the machine has no addresses")
	}
	return out, nil
}
