package dev

import (
	"fmt"
	"net/netip"
	"strconv"
)

// subnet is a cluster's network: its addresses, its bridge and the members' links.
type subnet struct {
	index int
	ipv6  bool
}

// address returns the numbered address in the cluster's subnet.
func (s subnet) address(number int) netip.Addr {
	if s.ipv6 {
		return netip.AddrFrom16([16]byte{0xfd, 0, 0, 0x10, 0, 0x89, 0, byte(s.index), 15: byte(number)})
	}
	return netip.AddrFrom4([4]byte{10, 89, byte(s.index), byte(number)})
}

func (s subnet) gateway() netip.Prefix {
	if s.ipv6 {
		return netip.PrefixFrom(s.address(1), 64)
	}
	return netip.PrefixFrom(s.address(1), 24)
}

// pool returns the load balancer addresses, which follow the nodes' addresses.
func (s subnet) pool() string { return fmt.Sprintf("%s-%s", s.address(200), s.address(250)) }

func (s subnet) bridge() string { return "muster-dev" + strconv.Itoa(s.index) }

func (s subnet) veth(m *Member) string { return "md" + strconv.Itoa(s.index) + "-" + m.Name }
