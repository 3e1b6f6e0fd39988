package loadbalancer

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/lbpool"
)

// legacyIPsAnnotation is MetalLB's former name for the annotation that requests addresses.
const legacyIPsAnnotation = "metallb.universe.tf/loadBalancerIPs"

// fromPool reports whether a Service gets pool addresses rather than node addresses. A Service keeps its
// addresses if the pool changes, because clients rely on them.
func (o *Observed) fromPool(s *corev1.Service) bool {
	has := len(s.Status.LoadBalancer.Ingress) > 0
	switch {
	case s.Spec.LoadBalancerClass != nil:
		return *s.Spec.LoadBalancerClass == PoolClass
	case has && lbpool.FromPool(&s.Status):
		return true
	case has:
		requested, _ := requestedIPs(s)
		return slices.ContainsFunc(requested, o.Pool.Contains)
	}
	return !o.Pool.IsEmpty()
}

// requestedIPs returns the addresses that a Service requests.
func requestedIPs(s *corev1.Service) (out []netip.Addr, why *Problem) {
	text := cmp.Or(s.Annotations[lbpool.AskedAddresses], s.Annotations[legacyIPsAnnotation], s.Spec.LoadBalancerIP)
	if text == "" {
		return nil, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		a, err := netip.ParseAddr(strings.TrimSpace(part))
		if err != nil || a.Zone() != "" {
			return nil, &Problem{"AddressInvalid", fmt.Sprintf("the Service requests %.64q, which is not an IP address", part)}
		}
		out = append(out, a)
	}
	return out, nil
}

// allocator tracks which addresses are in use.
type allocator struct {
	pool lbpool.Pool
	// users are the Services on each pool address. holders use addresses for other purposes.
	users   map[netip.Addr]*users
	holders holders
	// shared are the addresses in use, by sharing key.
	shared map[string][]netip.Addr
}

// holders describes the holder of each address, for messages.
type holders map[netip.Addr]string

// note records a holder. Among several, it keeps the first by name so that messages are stable. It ignores hostnames.
func (h holders) note(address, who string) {
	if a, err := netip.ParseAddr(address); err == nil && (h[a] == "" || who < h[a]) {
		h[a] = who
	}
}

// newAllocator finds the addresses in use, and those that the pooled Services, sorted oldest first, keep. In
// a conflict, nodes and other load balancers come first, then Services that were allocated the address, and
// then externalIPs.
func newAllocator(o *Observed, pooled []*corev1.Service) (l *allocator, kept map[*corev1.Service][]netip.Addr) {
	kept = make(map[*corev1.Service][]netip.Addr, len(pooled))
	for _, s := range pooled {
		kept[s] = nil
	}
	held, routed := heldElsewhere(o, kept)
	l = &allocator{pool: o.Pool, holders: held, users: map[netip.Addr]*users{}, shared: map[string][]netip.Addr{}}
	for _, s := range leastRecentlyEdited(pooled) {
		requested, _ := requestedIPs(s)
		for _, a := range lbpool.Addresses(s) {
			if want := ofFamily(requested, a.Is6()); l.conflict(s, a) == "" && (!want.IsValid() || want == a) {
				l.take(s, a)
				kept[s] = append(kept[s], a)
			}
		}
	}
	for a, who := range routed {
		held[a] = cmp.Or(held[a], who)
	}
	return l, kept
}

// heldElsewhere returns the addresses of nodes and of load balancers that are not pooled, and
// all externalIPs.
func heldElsewhere(o *Observed, pooled map[*corev1.Service][]netip.Addr) (held, routed holders) {
	held, routed = holders{}, holders{}
	for _, n := range o.Nodes {
		for _, a := range n.Status.Addresses {
			held.note(a.Address, "node "+n.Name)
		}
	}
	for _, s := range o.Services {
		for _, a := range s.Spec.ExternalIPs {
			routed.note(a, nameOf(s))
		}
		if _, ok := pooled[s]; !ok {
			for _, in := range s.Status.LoadBalancer.Ingress {
				held.note(in.IP, nameOf(s))
			}
		}
	}
	return held, routed
}

// requestersFirst sorts the Services that request an address before the others, which could otherwise take it.
func requestersFirst(services []*corev1.Service) []*corev1.Service {
	var requesters, others []*corev1.Service
	for _, s := range services {
		if requested, _ := requestedIPs(s); len(requested) > 0 {
			requesters = append(requesters, s)
		} else {
			others = append(others, s)
		}
	}
	return append(requesters, others...)
}

func nameOf(s *corev1.Service) string { return "Service " + s.Namespace + "/" + s.Name }

func ofFamily(list []netip.Addr, ipv6 bool) netip.Addr {
	if i := slices.IndexFunc(list, func(a netip.Addr) bool { return a.Is6() == ipv6 }); i >= 0 {
		return list[i]
	}
	return netip.Addr{}
}

// allocate returns one address per IP family of the Service, and the reasons for any missing ones.
func (l *allocator) allocate(s *corev1.Service, has []netip.Addr) (out []netip.Addr, problems []Problem) {
	requested, why := requestedIPs(s)
	if why != nil {
		return has, []Problem{*why} // A typo must not remove an address that clients use.
	}
	families := familiesOf(s)
	for _, a := range requested {
		if ofFamily(requested, a.Is6()) != a || !slices.Contains(families, familyOf(a)) {
			problems = append(problems, Problem{"AddressInvalid", fmt.Sprintf("the Service requests %s, but can have only one address for each of its ipFamilies, %v", a, families)})
			break // An annotation can list thousands.
		}
	}
	for _, family := range families {
		ipv6 := family == corev1.IPv6Protocol
		a, why := ofFamily(has, ipv6), (*Problem)(nil)
		if !a.IsValid() {
			a, why = l.find(s, ofFamily(requested, ipv6), family)
		}
		if why != nil {
			problems = append(problems, *why)
		}
		if a.IsValid() {
			l.take(s, a)
			out = append(out, a)
		}
	}
	return out, problems
}

// find returns the requested address or, without a request, any free or shareable address of the family.
func (l *allocator) find(s *corev1.Service, requested netip.Addr, family corev1.IPFamily) (netip.Addr, *Problem) {
	ipv6 := family == corev1.IPv6Protocol
	none := netip.Addr{}
	switch {
	case l.pool.IsEmpty():
		return none, &Problem{"NoPool", "no address pool is configured: run `muster settings set " + lbpool.PoolFlag + "=ADDRESSES`"}
	case requested.IsValid() && !l.pool.Contains(requested):
		return none, &Problem{"AddressNotInPool", fmt.Sprintf("the Service requests %s, which is not in the pool %s", requested, l.pool)}
	case requested.IsValid() && l.conflict(s, requested) != "":
		return none, &Problem{"AddressInUse", fmt.Sprintf("the Service requests %s, which belongs to %s", requested, l.conflict(s, requested))}
	case requested.IsValid():
		return requested, nil
	case !l.pool.Has(ipv6) && len(s.Spec.IPFamilies) > 1 && ptr.Deref(s.Spec.IPFamilyPolicy, "") == corev1.IPFamilyPolicyPreferDualStack:
		return none, nil // PreferDualStack accepts a single family.
	case !l.pool.Has(ipv6):
		return none, &Problem{"PoolExhausted", fmt.Sprintf("the pool %s has no %s address", l.pool, family)}
	}
	if a := l.shareable(s, ipv6); a.IsValid() {
		return a, nil
	}
	if a := l.pool.Free(ipv6, func(a netip.Addr) bool { return l.holders[a] != "" || l.users[a] != nil }); a.IsValid() {
		return a, nil
	}
	return none, &Problem{"PoolExhausted", fmt.Sprintf("no %s address is left in the pool %s: add addresses, or delete a Service", family, l.pool)}
}

func familyOf(a netip.Addr) corev1.IPFamily {
	if a.Is6() {
		return corev1.IPv6Protocol
	}
	return corev1.IPv4Protocol
}

// familiesOf are the Service's address families; IPv4 where it names none.
func familiesOf(s *corev1.Service) []corev1.IPFamily {
	if len(s.Spec.IPFamilies) == 0 {
		return []corev1.IPFamily{corev1.IPv4Protocol}
	}
	return s.Spec.IPFamilies
}
