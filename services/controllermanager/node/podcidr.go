package node

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// cidrAllocator hands out unallocated pod CIDRs.
type cidrAllocator struct {
	cluster netip.Prefix
	next    netip.Prefix // the next candidate
	taken   map[netip.Prefix]bool
	others  []netip.Prefix // allocated CIDRs of another size
}

func newCIDRAllocator(cluster netip.Prefix, bits int, nodes []*corev1.Node) *cidrAllocator {
	s := &cidrAllocator{cluster: cluster.Masked(), taken: map[netip.Prefix]bool{}}
	s.next = netip.PrefixFrom(s.cluster.Addr(), bits)
	for _, p := range takenCIDRs(nodes) {
		s.taken[p] = true
		if p.Bits() != bits {
			s.others = append(s.others, p)
		}
	}
	return s
}

func (s *cidrAllocator) take() (netip.Prefix, error) {
	bits := s.next.Bits()
	if s.next.IsValid() && bits < s.cluster.Bits() {
		return netip.Prefix{}, fmt.Errorf("allocate pod CIDR: /%d does not fit into %s", bits, s.cluster)
	}
	for s.next.IsValid() && s.cluster.Contains(s.next.Addr()) {
		p := s.next
		s.next = after(p)
		if !s.taken[p] && !slices.ContainsFunc(s.others, p.Overlaps) {
			return p, nil
		}
	}
	return netip.Prefix{}, fmt.Errorf("allocate pod CIDR: %s is exhausted", s.cluster)
}

func takenCIDRs(nodes []*corev1.Node) []netip.Prefix {
	var out []netip.Prefix
	for _, n := range nodes {
		for _, s := range append([]string{n.Spec.PodCIDR}, n.Spec.PodCIDRs...) {
			if p, err := netip.ParsePrefix(s); err == nil {
				out = append(out, p.Masked())
			}
		}
	}
	return out
}

// after returns the network that follows p; an invalid one after the last.
func after(p netip.Prefix) netip.Prefix {
	raw := p.Addr().AsSlice()
	bit := p.Bits() - 1
	for ; bit >= 0; bit-- {
		mask := byte(0x80 >> (bit % 8))
		raw[bit/8] ^= mask
		if raw[bit/8]&mask != 0 {
			break // No carry.
		}
	}
	if bit < 0 {
		return netip.Prefix{}
	}
	addr, _ := netip.AddrFromSlice(raw)
	return netip.PrefixFrom(addr, p.Bits())
}
