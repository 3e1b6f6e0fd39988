// Package lbpool holds what the components of the built-in load balancer share: the address pool, and the
// Service condition that names the announcing node.
package lbpool

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/process/badflag"
)

// PoolFlag is the server flag that configures the pool.
const PoolFlag = "load-balancer-pool"

// Pool holds the addresses for Services of type LoadBalancer. The zero value is empty.
type Pool struct{ ranges []addressRange }

// addressRange is an inclusive range of addresses.
type addressRange struct {
	first, last netip.Addr
	text        string // as configured
}

// reserved holds the special-purpose ranges: "this network", loopback, link-local, multicast and so on (RFC
// 6890).
var reserved = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("127.0.0.0/8"),
	netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("224.0.0.0/3"),
	netip.MustParsePrefix("::/8"), netip.MustParsePrefix("fe80::/10"), netip.MustParsePrefix("ff00::/8"),
}

// ParsePool parses ranges ("192.168.1.240-192.168.1.250"), CIDRs ("192.168.1.240/28") and single addresses,
// of either family.
func ParsePool(entries []string) (Pool, error) {
	var p Pool
	for _, entry := range entries {
		r, err := parseRange(strings.TrimSpace(entry))
		if err != nil {
			return Pool{}, err
		}
		for _, other := range p.ranges {
			if r.overlaps(other) {
				return Pool{}, fmt.Errorf("%s and %s overlap: list each address only once", other.text, r.text)
			}
		}
		p.ranges = append(p.ranges, r)
	}
	return p, nil
}

func parseRange(text string) (addressRange, error) {
	r := addressRange{text: text}
	from, to, isRange := strings.Cut(text, "-")
	if prefix, err := netip.ParsePrefix(text); err == nil {
		if prefix != prefix.Masked() {
			return r, fmt.Errorf("%s is not aligned to a /%d; did you mean %s?", text, prefix.Bits(), prefix.Masked())
		}
		r.first, r.last = prefix.Addr(), clusternetwork.LastAddress(prefix)
	} else {
		if !isRange {
			to = from
		}
		var errFrom, errTo error
		r.first, errFrom = netip.ParseAddr(strings.TrimSpace(from))
		r.last, errTo = netip.ParseAddr(strings.TrimSpace(to))
		if errFrom != nil || errTo != nil || r.first.Zone() != "" || r.last.Zone() != "" {
			return r, fmt.Errorf("%q is not a valid address range; use a range like 192.168.1.240-192.168.1.250 or 192.168.1.240/28", text)
		}
	}
	switch {
	case r.first.Is4() != r.last.Is4():
		return r, fmt.Errorf("%s mixes IPv4 and IPv6: use a separate range for each family", text)
	case r.last.Less(r.first):
		return r, fmt.Errorf("%s ends before it begins; did you mean %s-%s?", text, r.last, r.first)
	}
	for _, no := range reserved {
		if r.overlaps(addressRange{first: no.Addr(), last: clusternetwork.LastAddress(no)}) {
			return r, fmt.Errorf("%s: %s is a reserved range; use addresses from the nodes' network", text, no)
		}
	}
	return r, nil
}

func (r addressRange) overlaps(other addressRange) bool {
	return r.first.Is4() == other.first.Is4() && !r.last.Less(other.first) && !other.last.Less(r.first)
}

// usable excludes likely network and broadcast addresses, unless they were configured individually.
func (r addressRange) usable(a netip.Addr) bool {
	if r.first == r.last {
		return true
	}
	raw := a.AsSlice()
	if a.Is4() {
		return raw[3] != 0 && raw[3] != 255
	}
	return slices.ContainsFunc(raw[8:], func(b byte) bool { return b != 0 })
}

// IsEmpty reports whether no pool is configured.
func (p Pool) IsEmpty() bool { return len(p.ranges) == 0 }

// String returns the pool as configured.
func (p Pool) String() string {
	var out []string
	for _, r := range p.ranges {
		out = append(out, r.text)
	}
	return strings.Join(out, ",")
}

// Contains reports whether a Service may request the address.
func (p Pool) Contains(a netip.Addr) bool {
	return slices.ContainsFunc(p.ranges, func(r addressRange) bool {
		return r.overlaps(addressRange{first: a, last: a}) && r.usable(a)
	})
}

// Has reports whether the pool has IPv6 addresses, or IPv4 addresses if six is false.
func (p Pool) Has(six bool) bool {
	return slices.ContainsFunc(p.ranges, func(r addressRange) bool { return r.first.Is6() == six })
}

// Free returns the first address of the family that is not taken, or the zero Addr.
func (p Pool) Free(six bool, taken func(netip.Addr) bool) netip.Addr {
	for _, r := range p.ranges {
		if r.first.Is6() != six {
			continue
		}
		for a := r.first; a.IsValid() && !r.last.Less(a); a = a.Next() {
			if r.usable(a) && !taken(a) {
				return a
			}
		}
	}
	return netip.Addr{}
}

// CheckCluster rejects a pool that overlaps the pod or Service CIDRs.
func (p Pool) CheckCluster(pods, services []netip.Prefix) error {
	for what, prefixes := range map[string][]netip.Prefix{"pod": pods, "Service": services} {
		for _, prefix := range prefixes {
			for _, r := range p.ranges {
				if r.overlaps(addressRange{first: prefix.Addr(), last: clusternetwork.LastAddress(prefix)}) {
					return badflag.Errorf(PoolFlag, "--%s %s: the range overlaps the %s CIDR %s; use unused addresses from the nodes' network", PoolFlag, r.text, what, prefix)
				}
			}
		}
	}
	return nil
}

// CheckTaken rejects a pool that contains addresses in use. The values of taken describe their owners.
func (p Pool) CheckTaken(taken map[netip.Addr]string) error {
	for _, a := range slices.SortedFunc(maps.Keys(taken), netip.Addr.Compare) {
		for _, r := range p.ranges {
			if r.overlaps(addressRange{first: a, last: a}) {
				return badflag.Errorf(PoolFlag, "--%s %s: %s is %s address; use unused addresses outside the DHCP range", PoolFlag, r.text, a, taken[a])
			}
		}
	}
	return nil
}
