package proxy

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/lbpool"
)

// Guard implements loadBalancerSourceRanges: it drops packets to a load balancer address unless they come
// from one of the sources. As in kube-proxy, it also applies to pods, and not to the cluster IP or the node
// port.
type Guard struct {
	Name     string // as in Service
	Protocol Protocol
	Address  netip.AddrPort
	Sources  []netip.Prefix // sorted
}

// guards returns the guards for the Service's load balancer addresses on this node.
func guards(s *corev1.Service, node *Options) []Guard {
	sources := node.sources(s)
	if len(sources) == 0 {
		return nil
	}
	// If the address is assigned to an interface, as with IPVS, the node also uses it as its source address.
	fromNode := slices.ContainsFunc(node.NodeAddresses, func(a netip.Addr) bool {
		return slices.ContainsFunc(sources, func(p netip.Prefix) bool { return p.Contains(a) })
	})
	var out []Guard
	for i := range s.Spec.Ports {
		port := &s.Spec.Ports[i]
		protocol, ok := protocolOf(port.Protocol)
		if !ok {
			continue
		}
		for _, a := range balancerAddresses(s, port, node) {
			g := Guard{Name: nameOf(s, port), Protocol: protocol, Address: netip.AddrPortFrom(a, uint16(port.Port)), Sources: sources}
			if self := netip.PrefixFrom(a, a.BitLen()); fromNode && !slices.Contains(sources, self) {
				g.Sources = slices.SortedFunc(slices.Values(append(slices.Clone(sources), self)), netip.Prefix.Compare)
			}
			out = append(out, g)
		}
	}
	return out
}

// sources returns the allowed source ranges of the options' family. An empty result allows all clients, even
// if the Service lists only ranges of the other family.
func (o *Options) sources(s *corev1.Service) []netip.Prefix {
	var out []netip.Prefix
	for _, text := range lbpool.SourceRanges(s) {
		p, err := netip.ParsePrefix(text)
		switch {
		case err != nil || !o.has(p.Addr()):
		case p.Bits() == 0:
			return nil
		default:
			out = append(out, p.Masked())
		}
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	return slices.Compact(out)
}
