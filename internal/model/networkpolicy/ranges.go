package networkpolicy

import (
	"net/netip"
	"slices"

	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// span is an inclusive range of addresses.
type span struct{ first, last netip.Addr }

func spanOf(p netip.Prefix) span { return span{p.Masked().Addr(), clusternetwork.LastAddress(p)} }

// nodeAddresses returns the node's own addresses in its pod CIDR. They may be the source of the node's
// traffic, and of masqueraded traffic from outside the cluster.
func nodeAddresses(p netip.Prefix) []netip.Addr {
	first := p.Masked().Addr()
	if first.Is6() { // The tunnel uses the last address, because the first is the subnet-router anycast address.
		return []netip.Addr{first, first.Next(), clusternetwork.LastAddress(p)}
	}
	return []netip.Addr{first, first.Next()}
}

// families holds the full address space of each family.
var families = []span{
	spanOf(netip.MustParsePrefix("0.0.0.0/0")),
	spanOf(netip.MustParsePrefix("::/0")),
}

// spans returns the group's address ranges, without subtracting its exceptions.
func (g *group) spans(podRanges []netip.Prefix) []span {
	switch {
	case g.everyone:
		return families
	case g.allPods():
		out := make([]span, 0, len(podRanges))
		for _, p := range podRanges {
			out = append(out, spanOf(p))
		}
		return out
	case g.block.IsValid():
		return []span{spanOf(g.block)}
	}
	return nil
}

// segment is a range of addresses that are in the same groups.
type segment struct {
	span
	groups []int
}

// partition splits the address space into segments by the address-based groups.
func (p *plan) partition(podRanges []netip.Prefix) []segment {
	var all []span
	for i := range p.groups {
		all = append(all, p.groups[i].spans(podRanges)...)
		for _, e := range p.groups[i].except {
			all = append(all, spanOf(e))
		}
	}
	out := segments(all)
	for i := range p.groups {
		g := &p.groups[i]
		for _, s := range g.spans(podRanges) {
			at, _ := slices.BinarySearchFunc(out, s.first, compareSegment)
			for ; at < len(out) && out[at].last.Compare(s.last) <= 0; at++ {
				if !slices.ContainsFunc(g.except, func(e netip.Prefix) bool { return e.Contains(out[at].first) }) {
					out[at].groups = append(out[at].groups, i)
				}
			}
		}
	}
	return slices.DeleteFunc(out, func(p segment) bool { return len(p.groups) == 0 })
}

func compareSegment(p segment, a netip.Addr) int { return p.first.Compare(a) }

// segments splits the spans at all of their boundaries.
func segments(spans []span) []segment {
	var starts []netip.Addr
	for _, s := range spans {
		starts = append(starts, s.first)
		if next := s.last.Next(); next.IsValid() {
			starts = append(starts, next)
		}
	}
	slices.SortFunc(starts, netip.Addr.Compare)
	starts = slices.Compact(starts)
	out := make([]segment, 0, len(starts))
	for i, first := range starts {
		last := families[0].last
		if first.Is6() {
			last = families[1].last
		}
		if i+1 < len(starts) && starts[i+1].BitLen() == first.BitLen() {
			last = starts[i+1].Prev()
		}
		out = append(out, segment{span: span{first, last}})
	}
	return out
}

// groupsAt returns the sorted groups that contain an address.
func groupsAt(segments []segment, a netip.Addr) []int {
	if at := find(segments, a); at != none {
		return segments[at].groups
	}
	return nil
}

// ofNode returns the groups of a node whose traffic has a source address in its pod CIDR. The node IP
// decides, because that is what users put in policies. A block that lacks the node IP may still match the
// seen address.
func (p *plan) ofNode(n *Node, seen netip.Addr, segments []segment) []int {
	var out []int
	for _, own := range n.Addresses {
		if own.BitLen() == seen.BitLen() {
			out = mergeSorted(out, groupsAt(segments, own))
		}
	}
	for _, i := range groupsAt(segments, seen) {
		if g := &p.groups[i]; !g.allPods() && !slices.ContainsFunc(n.Addresses, g.block.Contains) {
			out = mergeSorted(out, []int{i})
		}
	}
	return out
}

// find returns the index of the segment that contains the address, or none.
func find(segments []segment, a netip.Addr) int {
	i, found := slices.BinarySearchFunc(segments, a, compareSegment)
	switch {
	case found:
		return i
	case i > 0 && a.Compare(segments[i-1].last) <= 0:
		return i - 1
	}
	return none
}
