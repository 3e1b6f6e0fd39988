package proxy

import "net/netip"

// Frontend is an address at which clients connect to a Service port.
type Frontend struct {
	Protocol Protocol
	Address  netip.AddrPort
	// NodePort is true for a node port, which has the same endpoints on all of the node's addresses.
	NodePort bool
}

// Frontends returns the service's frontends on a node with the given address. An Inside service returns none,
// because it shares those of the general service.
func (s *Service) Frontends(node netip.Addr) []Frontend {
	var out []Frontend
	if s.Inside {
		return nil
	}
	if s.ClusterIP.IsValid() {
		out = append(out, Frontend{s.Protocol, netip.AddrPortFrom(s.ClusterIP, s.Port), false})
	}
	for _, a := range s.External {
		out = append(out, Frontend{s.Protocol, netip.AddrPortFrom(a, s.Port), false})
	}
	if s.NodePort != 0 {
		out = append(out, Frontend{s.Protocol, netip.AddrPortFrom(node, s.NodePort), true})
	}
	return out
}
