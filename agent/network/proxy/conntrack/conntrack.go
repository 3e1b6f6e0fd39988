// Package conntrack deletes the connection tracking entries of removed endpoints. The kernel would otherwise
// keep sending those flows to the old endpoint.
//
// This applies to UDP flows, which never close, and to TCP connections in SYN_SENT: a client retransmits its
// SYN after 1, 3 and 7 seconds, and should then reach a live endpoint. It also applies to TCP connections in
// CLOSE: for 10 seconds after an endpoint's reset, the kernel reuses the entry for a new connection from the
// same port. Established TCP connections are kept so that a terminating endpoint can finish its work, and UDP
// flows are kept while their endpoint is serving. On the endpoint's node, flows.Pods deletes the rest with the pod.
package conntrack

import (
	"maps"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/flows"
	"github.com/musterhq/muster/agent/network/proxy"
)

// TCP_CONNTRACK_SYN_SENT and TCP_CONNTRACK_CLOSE of linux/netfilter/nf_conntrack_tcp.h.
const (
	synSent = 1
	closed  = 8
)

// resetTimeout is the most seconds that an entry has left after a reset. If the reset's sequence number is not exactly the
// expected one, the entry keeps its state, and only this timeout shows that the connection is over.
const resetTimeout = 10

// DeleteStale deletes flows to the Services in old and rules whose endpoint is not in rules, and those with a
// source address that only old has. It does nothing if neither was removed. Pass the zero Rules as old if the previous rules are unknown.
func DeleteStale(old, rules proxy.Rules) error {
	sources := retiredSources(old.Sources, rules.Sources)
	known := len(old.Services) > 0
	if known { // Only changed Services can have stale flows.
		old, rules = proxy.Changes(old, rules)
	}
	before, now := frontends(old), frontends(rules)
	isCurrent := (known && !mayBeStale(before, now)) || len(before)+len(now) == 0
	if isCurrent && len(sources) == 0 {
		return nil
	}
	for f := range before {
		if _, ok := now[f]; !ok {
			now[f] = nil
		}
	}
	family := netlink.InetFamily(unix.AF_INET)
	if rules.ServiceCIDR.Addr().Is6() {
		family = unix.AF_INET6
	}
	return flows.Delete(family, func(flow *netlink.ConntrackFlow) bool { return stale(now).matches(flow) || sources.matches(flow) })
}

// frontend is an address on which a Service is served. Port 0 stands for all other ports of the address, and with UDP also
// for other protocols, such as ICMP.
type frontend struct {
	protocol uint8
	addr     netip.AddrPort
}

// endpoints holds the endpoints whose flows are kept. The value is true if the endpoint gets new flows.
type endpoints map[netip.AddrPort]bool

func (e endpoints) add(others endpoints) {
	for a, new := range others {
		e[a] = e[a] || new
	}
}

// open reports whether any endpoint gets new flows.
func (e endpoints) open() bool {
	for _, new := range e {
		if new {
			return true
		}
	}
	return false
}

// frontends merges the endpoints of all services at each address, because in-cluster and external clients may
// have different ones.
func frontends(rules proxy.Rules) map[frontend]endpoints {
	out := map[frontend]endpoints{}
	answer := func(f frontend, targets endpoints) {
		if out[f] == nil {
			out[f] = targets
			return
		}
		both := maps.Clone(out[f])
		both.add(targets)
		out[f] = both
	}
	for _, s := range byProtocol(rules.Services) {
		protocol := uint8(unix.IPPROTO_TCP)
		if s.Protocol == proxy.UDP {
			protocol = unix.IPPROTO_UDP
		}
		targets := endpoints{}
		if s.Protocol == proxy.UDP {
			for _, e := range s.Draining {
				targets[e] = false
			}
		}
		for _, e := range s.Endpoints {
			targets[e] = true
		}
		if s.ClusterIP.IsValid() {
			answer(frontend{protocol, netip.AddrPortFrom(s.ClusterIP, s.Port)}, targets)
		}
		for _, a := range s.External {
			answer(frontend{protocol, netip.AddrPortFrom(a, s.Port)}, targets)
		}
		if s.NodePort == 0 {
			continue
		}
		for _, a := range rules.NodeAddresses {
			answer(frontend{protocol, netip.AddrPortFrom(a, s.NodePort)}, targets)
		}
	}
	return out
}

// byProtocol replaces each service for any protocol with one for TCP and one for UDP.
func byProtocol(services []proxy.Service) []proxy.Service {
	out := make([]proxy.Service, 0, len(services))
	for _, s := range services {
		if s.Protocol == proxy.AnyProtocol {
			s.Protocol = proxy.TCP
			out = append(out, s)
			s.Protocol = proxy.UDP
		}
		out = append(out, s)
	}
	return out
}

// mayBeStale reports whether any flow can be stale. It avoids reading the whole conntrack table, which may be
// large.
func mayBeStale(before, now map[frontend]endpoints) bool {
	for f, targets := range before {
		for e := range targets {
			if _, stays := now[f][e]; !stays {
				return true
			}
		}
	}
	for f, targets := range now {
		// The kernel may have an entry without DNAT from when there was no endpoint. A UDP client that keeps
		// sending keeps that entry alive.
		if f.protocol == unix.IPPROTO_UDP && !before[f].open() && targets.open() {
			return true
		}
	}
	return false
}

// stale matches flows to a frontend whose reply source is not a current endpoint.
type stale map[frontend]endpoints

func (s stale) matches(flow *netlink.ConntrackFlow) bool {
	if tcp, ok := flow.ProtoInfo.(*netlink.ProtoInfoTCP); ok && tcp.State != synSent && tcp.State != closed && flow.TimeOut > resetTimeout {
		return false
	}
	to, ok := netip.AddrFromSlice(flow.Forward.DstIP)
	from, ok2 := netip.AddrFromSlice(flow.Reverse.SrcIP)
	if !ok || !ok2 {
		return false
	}
	protocol, port := flow.Forward.Protocol, flow.Reverse.SrcPort
	targets, ours := s[frontend{protocol, netip.AddrPortFrom(to.Unmap(), flow.Forward.DstPort)}]
	if !ours {
		port = 0
		if protocol != unix.IPPROTO_TCP {
			protocol = unix.IPPROTO_UDP
		}
		targets, ours = s[frontend{protocol, netip.AddrPortFrom(to.Unmap(), 0)}]
	}
	_, stays := targets[netip.AddrPortFrom(from.Unmap(), port)]
	return ours && !stays
}
