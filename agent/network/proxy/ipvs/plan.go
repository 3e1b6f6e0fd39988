package ipvs

import (
	"net/netip"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/network/proxy"
	"golang.org/x/sys/unix"
)

// frontend is the address of a virtual server.
type frontend struct {
	addr     netip.Addr
	protocol uint16
	port     uint16
}

// server is the desired state of a virtual server.
type server struct {
	affinity  time.Duration
	endpoints []netip.AddrPort
	// draining endpoints keep their UDP flows. TCP connections always drain.
	draining []netip.AddrPort
}

func (s server) equal(o server) bool {
	return s.affinity == o.affinity && slices.Equal(s.endpoints, o.endpoints) && slices.Equal(s.draining, o.draining)
}

func protocolNumber(p proxy.Protocol) uint16 {
	if p == proxy.UDP {
		return unix.IPPROTO_UDP
	}
	return unix.IPPROTO_TCP
}

// plan returns the virtual servers and the interface's addresses. A service without endpoints keeps its
// virtual server, so that existing connections can drain.
func plan(rules proxy.Rules) (servers map[frontend]server, vips map[netip.Addr]bool) {
	servers, vips = map[frontend]server{}, map[netip.Addr]bool{}
	for i := range rules.Services {
		s := &rules.Services[i]
		want := server{s.Affinity, s.Endpoints, s.Draining}
		if s.ClusterIP.IsValid() {
			vips[s.ClusterIP] = true
			servers[frontend{s.ClusterIP, protocolNumber(s.Protocol), s.Port}] = want
		}
		for _, a := range s.External {
			if !slices.Contains(rules.NodeAddresses, a) {
				vips[a] = true
			}
			servers[frontend{a, protocolNumber(s.Protocol), s.Port}] = want
		}
		if s.NodePort == 0 {
			continue
		}
		for _, a := range rules.NodeAddresses {
			servers[frontend{a, protocolNumber(s.Protocol), s.NodePort}] = want
		}
	}
	return servers, vips
}
