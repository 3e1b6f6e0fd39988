package clusternetwork

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/musterhq/muster/internal/process/badflag"
)

// Network is a network that a machine is attached to or has a route to.
type Network struct {
	Prefix netip.Prefix
	Device string
}

// Clash is an overlap between a cluster CIDR and a machine's network.
type Clash struct {
	Flag    string // the flag that sets the CIDR
	Range   netip.Prefix
	Network Network
	// Wide is true if the network is larger than the CIDR. The machine then routes the CIDR to the cluster,
	// and still reaches the rest of the network.
	Wide bool
	// Free is a CIDR that overlaps none of the machine's networks. It is invalid if there is none.
	Free netip.Prefix
	// whole is the suggested flag value: Free, and the CIDR of the other family.
	whole []netip.Prefix
}

// Clashes returns the plan's overlaps with a machine's networks, at most one per CIDR.
func (p Plan) Clashes(machine []Network) []Clash {
	taken := append(p.PodCIDRs(), p.ServiceCIDRs()...)
	for _, n := range machine {
		taken = append(taken, n.Prefix.Masked())
	}
	var out []Clash
	for _, f := range []struct {
		flag   string
		ranges []netip.Prefix
	}{{PodFlag, p.PodCIDRs()}, {ServiceFlag, p.ServiceCIDRs()}} {
		for i, r := range f.ranges {
			found := clashOf(r, machine)
			if found == nil {
				continue
			}
			found.Flag, found.Free = f.flag, free(r, taken)
			if found.Free.IsValid() {
				taken = append(taken, found.Free)
				found.whole = slices.Clone(f.ranges)
				found.whole[i] = found.Free
			}
			out = append(out, *found)
		}
	}
	return out
}

// clashOf returns an overlap of one CIDR. It prefers a network that lies within the CIDR.
func clashOf(r netip.Prefix, machine []Network) (found *Clash) {
	for _, n := range machine {
		wide := n.Prefix.Bits() < r.Bits()
		if r.Overlaps(n.Prefix) && (found == nil || (found.Wide && !wide)) {
			found = &Clash{Range: r, Network: n, Wide: wide}
		}
	}
	return found
}

// ServiceClash returns the overlap of an additional Service CIDR with a machine's networks, or nil.
func ServiceClash(r netip.Prefix, machine []Network) *Clash {
	found := clashOf(r, machine)
	if found != nil {
		found.Flag = ServiceFlag
	}
	return found
}

// free returns a private CIDR that overlaps nothing in taken: a /16 for IPv4, or one of the same size for
// IPv6.
func free(instead netip.Prefix, taken []netip.Prefix) netip.Prefix {
	if instead.Addr().Is6() {
		for third := range 256 {
			p := netip.PrefixFrom(netip.AddrFrom16([16]byte{0xfd, 5: byte(third)}), instead.Bits())
			if p == p.Masked() && !slices.ContainsFunc(taken, p.Overlaps) {
				return p
			}
		}
		return netip.Prefix{}
	}
	for _, within := range []struct{ first, from, to byte }{{10, 128, 255}, {172, 16, 31}, {10, 0, 127}} {
		for second := int(within.from); second <= int(within.to); second++ {
			p := netip.PrefixFrom(netip.AddrFrom4([4]byte{within.first, byte(second), 0, 0}), 16)
			if !slices.ContainsFunc(taken, p.Overlaps) {
				return p
			}
		}
	}
	return netip.Prefix{}
}

// String describes the overlap.
func (c Clash) String() string {
	whose := map[string]string{PodFlag: "pod", ServiceFlag: "Service"}[c.Flag]
	return fmt.Sprintf("the %s CIDR %s overlaps %s, which this machine reaches through %s", whose, c.Range, c.Network.Prefix.Masked(), c.Network.Device)
}

// Instead returns a flag and value that avoid the overlap.
func (c Clash) Instead() string {
	if !c.Free.IsValid() {
		return "--" + c.Flag + " CIDR"
	}
	return fmt.Sprintf("--%s %s", c.Flag, Text(c.whole))
}

// CheckMachine returns an error if a new cluster would shadow one of the machine's networks. Networks larger
// than the CIDR are ignored, because machines often have a route for all private addresses.
func (p Plan) CheckMachine(machine []Network) error {
	var errs []error
	for _, c := range p.Clashes(machine) {
		if !c.Wide {
			errs = append(errs, badflag.Errorf(c.Flag, "%s: choose another CIDR, such as %s", c, c.Instead()))
		}
	}
	return errors.Join(errs...)
}
