package proxy

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/ports"
)

// balancerAddresses returns the load balancer addresses on which this node serves a port of the Service:
//   - the node's own addresses, unless Muster uses the port. If Muster's load balancer assigned the
//     address, a host process that listens on the port also keeps it;
//   - addresses that belong to no node, as in kube-proxy: a load balancer may route them here, and
//     pods need not leave the cluster to reach them.
func balancerAddresses(s *corev1.Service, port *corev1.ServicePort, node *Options) []netip.Addr {
	if s.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return nil
	}
	var out []netip.Addr
	author := lbpool.Author(s)
	for i := range s.Status.LoadBalancer.Ingress {
		in := &s.Status.LoadBalancer.Ingress[i]
		addr, err := netip.ParseAddr(in.IP)
		if err != nil || !node.outside(addr) {
			continue
		}
		if ptr.Deref(in.IPMode, corev1.LoadBalancerIPModeVIP) != corev1.LoadBalancerIPModeVIP {
			continue // ipMode Proxy: the load balancer connects to the node port.
		}
		// Muster's load balancer lists ports if and only if the address is a node's.
		own, ofNode := slices.Contains(node.NodeAddresses, addr), len(in.Ports) > 0
		if author != "" && author != lbpool.Manager {
			// kube-vip always lists ports, and assigns its virtual IP to a node's interface.
			own, ofNode = slices.Contains(node.NodeIPs, addr), false
		}
		if ofNode && !own && addr == node.ExternalIP {
			// Packets arrive at the node's own address, or from the node's pods at the external one.
			if j := slices.IndexFunc(node.NodeIPs, node.has); j >= 0 && listsPort(in.Ports, port) &&
				ports.Owner(port.Protocol, port.Port) == "" && !node.listens(port, node.NodeIPs[j]) {
				out = append(out, node.NodeIPs[j], addr)
			}
			continue
		}
		switch {
		case own && (ports.Owner(port.Protocol, port.Port) != "" || (ofNode && node.listens(port, addr))):
		case !own && (node.OtherNodes[addr] || ofNode):
		case !listsPort(in.Ports, port):
		default:
			out = append(out, addr)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

// externalAddresses returns the load balancer addresses and externalIPs on which this node serves a port of
// the Service. On the node's own addresses, Muster and host processes keep their ports.
func externalAddresses(s *corev1.Service, port *corev1.ServicePort, node *Options) []netip.Addr {
	out := balancerAddresses(s, port, node)
	for _, text := range s.Spec.ExternalIPs {
		addr, err := netip.ParseAddr(text)
		own := slices.Contains(node.NodeAddresses, addr)
		if err == nil && node.outside(addr) && !node.OtherNodes[addr] && !(own && (ports.Owner(port.Protocol, port.Port) != "" || node.listens(port, addr))) {
			out = append(out, addr)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

// outside reports whether an address is of the options' family and outside the cluster's CIDRs.
func (o *Options) outside(a netip.Addr) bool {
	return o.has(a) && a.IsGlobalUnicast() && !o.isService(a) && !o.ClusterCIDR.Contains(a)
}

// isService reports whether an address is in a Service CIDR.
func (o *Options) isService(a netip.Addr) bool {
	return o.ServiceCIDR.Contains(a) || slices.ContainsFunc(o.Further, func(p netip.Prefix) bool { return p.Contains(a) })
}

// listens reports whether a host process listens on the port at the address.
func (o *Options) listens(port *corev1.ServicePort, at netip.Addr) bool {
	protocol, _ := protocolOf(port.Protocol)
	wildcard := netip.IPv4Unspecified()
	if at.Is6() {
		wildcard = netip.IPv6Unspecified()
	}
	return slices.ContainsFunc([]netip.Addr{{}, wildcard, at}, func(a netip.Addr) bool {
		return o.Programs[Frontend{Protocol: protocol, Address: netip.AddrPortFrom(a, uint16(port.Port))}]
	})
}

// LeftToPrograms returns the Services that the node does not serve on some external address and port, because
// a host process listens there.
func LeftToPrograms(services []*corev1.Service, node Options) (out []*corev1.Service) {
	alone := node
	alone.Programs = nil
	for _, s := range services {
		if !HasExternalAddresses(s) || !node.serves(s) {
			continue
		}
		if slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool {
			return len(externalAddresses(s, &p, &node)) < len(externalAddresses(s, &p, &alone))
		}) {
			out = append(out, s)
		}
	}
	return out
}

// listsPort reports whether a load balancer address serves the port. An empty list means all ports.
func listsPort(list []corev1.PortStatus, port *corev1.ServicePort) bool {
	return len(list) == 0 || slices.ContainsFunc(list, func(p corev1.PortStatus) bool {
		return p.Port == port.Port && p.Error == nil && cmp.Or(p.Protocol, corev1.ProtocolTCP) == cmp.Or(port.Protocol, corev1.ProtocolTCP)
	})
}

// claim is a frontend that a load balancer assigned to the named Service port.
type claim struct {
	front Frontend
	name  string
}

func claims(s *corev1.Service, node *Options) (out []claim) {
	for i := range s.Spec.Ports {
		port := &s.Spec.Ports[i]
		protocol, _ := protocolOf(port.Protocol)
		for _, a := range balancerAddresses(s, port, node) {
			out = append(out, claim{Frontend{Protocol: protocol, Address: netip.AddrPortFrom(a, uint16(port.Port))}, nameOf(s, port)})
		}
	}
	return out
}

// resolveConflicts assigns each external address and port to one service, and drops the guards of the others.
// Claims take precedence, so that externalIPs cannot hijack a load balancer's address. Otherwise the first
// name wins.
func (r *Rules) resolveConflicts(claims []claim) {
	holders := make(map[Frontend]string, len(claims))
	for _, c := range claims {
		if holder, taken := holders[c.front]; !taken || c.name < holder {
			holders[c.front] = c.name
		}
	}
	for i := range r.Services {
		s := &r.Services[i]
		var kept []netip.Addr // a new slice, because the old one is shared
		for _, a := range s.External {
			front := Frontend{Protocol: s.Protocol, Address: netip.AddrPortFrom(a, s.Port)}
			if holder, taken := holders[front]; !taken || holder == s.Name {
				holders[front], kept = s.Name, append(kept, a)
			}
		}
		s.External = kept
	}
	r.Guards = slices.DeleteFunc(r.Guards, func(g Guard) bool { return holders[Frontend{Protocol: g.Protocol, Address: g.Address}] != g.Name })
}
