package proxy

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/ports"
)

// PortConflict is an address of the node on which a published port is unavailable.
type PortConflict struct {
	Service  *corev1.Service
	Frontend Frontend
	// Confined is true if the address is free, but the namespace may not use it.
	Confined bool
}

// WithPublished adds the Services that have dockercompat.Published to the rules for host ports, which precede the Service
// rules. A node with an endpoint serves the port on all its addresses. Any other node serves the addresses that the cluster
// has allocated, through the client tunnel. The endpoint sees the client's address in both cases.
//
// A published port takes no address from Muster, a host process, a host port or another Service. Services with pool
// addresses can have the same port: then the oldest gets the node's addresses. A confined namespace, which may not use
// host ports, gets only the addresses and node ports that the cluster has allocated to it.
func WithPublished(rules Rules, services []*corev1.Service, endpointSlices []*discoveryv1.EndpointSlice, node Options,
	confined func(namespace string) bool,
) (Rules, []PortConflict) {
	published := slices.DeleteFunc(slices.Clone(services), func(s *corev1.Service) bool {
		return !dockercompat.IsPublished(s) || !node.serves(s)
	})
	if len(published) == 0 {
		return rules, nil
	}
	slices.SortFunc(published, comparePublished)
	slicesOf := map[serviceKey][]*discoveryv1.EndpointSlice{}
	for _, slice := range endpointSlices {
		if node.uses(slice) {
			slicesOf[ownerOf(slice)] = append(slicesOf[ownerOf(slice)], slice)
		}
	}
	p := publisher{node: &node, confined: confined, holders: holdersOf(rules, services, &node)}
	for _, s := range published {
		for i := range s.Spec.Ports {
			p.publish(s, &s.Spec.Ports[i], slicesOf[serviceKey{s.Namespace, s.Name}])
		}
	}
	rules.Services = slices.Concat(rules.Services, p.services)
	slices.SortStableFunc(rules.Services, compareServices)
	return rules, p.conflicts
}

// comparePublished puts the Services first to which the cluster has allocated a port of the nodes, and then the oldest.
func comparePublished(a, b *corev1.Service) int {
	rank := func(s *corev1.Service) int {
		if lbpool.FromPool(&s.Status) {
			return 1
		}
		return 0
	}
	return cmp.Or(rank(a)-rank(b), a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(namePrefix(a), namePrefix(b)))
}

// holdersOf returns the name of the host port or Service port that has each external address and port.
func holdersOf(hostPorts Rules, services []*corev1.Service, node *Options) map[Frontend]string {
	var external []*corev1.Service
	for _, s := range services {
		if HasExternalAddresses(s) || dockercompat.IsPublished(s) {
			external = append(external, s)
		}
	}
	holders := map[Frontend]string{}
	for _, s := range slices.Concat(Compute(external, nil, *node).Services, hostPorts.Services) {
		for _, a := range s.External {
			holders[Frontend{Protocol: s.Protocol, Address: netip.AddrPortFrom(a, s.Port)}] = s.Name
		}
		if s.NodePort == 0 {
			continue
		}
		for _, a := range node.NodeAddresses {
			holders[Frontend{Protocol: s.Protocol, Address: netip.AddrPortFrom(a, s.NodePort)}] = s.Name
		}
	}
	return holders
}

// HasExternalAddresses reports whether a Service can have load balancer addresses or externalIPs.
func HasExternalAddresses(s *corev1.Service) bool {
	return s.Spec.Type == corev1.ServiceTypeLoadBalancer || len(s.Spec.ExternalIPs) > 0
}

// publisher assigns the node's addresses to published ports.
type publisher struct {
	node      *Options
	confined  func(namespace string) bool
	holders   map[Frontend]string
	services  []Service
	conflicts []PortConflict
}

func (p *publisher) publish(s *corev1.Service, port *corev1.ServicePort, endpointSlices []*discoveryv1.EndpointSlice) {
	protocol, isSupported := protocolOf(port.Protocol)
	number := publishedNumber(s, port)
	all, local := endpointsOf(port, endpointSlices, p.node)
	endpoints := local.choose()
	hasMoved := len(local.ready) == 0 && len(all.ready) > 0
	isElsewhere := len(endpoints) == 0 || hasMoved
	if isElsewhere {
		endpoints = all.choose()
	}
	if !isSupported || number == 0 || len(endpoints) == 0 {
		return
	}
	service := Service{
		Name:           nameOf(s, port),
		Protocol:       protocol,
		Port:           uint16(number),
		Affinity:       affinityOf(s),
		Endpoints:      endpoints,
		PreserveSource: true,
	}
	if protocol != TCP {
		service.Draining = all.draining(endpoints)
	}
	addresses := slices.Concat(p.node.NodeAddresses, balancerAddresses(s, port, p.node))
	slices.SortFunc(addresses, netip.Addr.Compare)
	addresses = slices.Compact(addresses)
	if isElsewhere {
		p.forward(s, service, addresses)
		return
	}
	inNodePortRange := number >= ports.NodePortFirst && number <= ports.NodePortLast
	isReserved := ports.Owner(port.Protocol, number) != "" || (inNodePortRange && number != port.NodePort)
	isConfined := s.Spec.Type != corev1.ServiceTypeNodePort && p.confined(s.Namespace)
	onNode := &corev1.ServicePort{Protocol: port.Protocol, Port: number}
	for _, a := range addresses {
		front := Frontend{Protocol: protocol, Address: netip.AddrPortFrom(a, service.Port)}
		isFree := p.holders[front] == "" && !isReserved && !p.node.listens(onNode, a)
		if (isConfined || !isFree) && p.holders[front] != service.Name {
			p.conflicts = append(p.conflicts, PortConflict{Service: s, Frontend: front, Confined: isFree})
			continue
		}
		p.holders[front] = service.Name
		service.External = append(service.External, a)
	}
	if len(service.External) > 0 {
		p.services = append(p.services, service)
	}
}

// forward serves a port whose endpoints are on other nodes, on the addresses that the Service holds already.
func (p *publisher) forward(s *corev1.Service, service Service, addresses []netip.Addr) {
	if !p.node.HasClientTunnel || s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal {
		return
	}
	for _, a := range addresses {
		front := Frontend{Protocol: service.Protocol, Address: netip.AddrPortFrom(a, service.Port)}
		if p.holders[front] == service.Name && !a.IsLoopback() {
			service.External = append(service.External, a)
		}
	}
	if len(service.External) > 0 {
		p.services = append(p.services, service)
	}
}

// mustNotForward reports whether the Service rules must not forward a port to other nodes, because they would hide the client of a
// published port. A load balancer's node port and external IPs are not published, and need those rules. The rules of
// WithPublished then keep the published port from them.
func mustNotForward(s *corev1.Service, port *corev1.ServicePort, node *Options) bool {
	hasOtherFrontends := len(s.Spec.ExternalIPs) > 0 || (s.Spec.Type == corev1.ServiceTypeLoadBalancer && port.NodePort != 0)
	return dockercompat.IsPublished(s) && (!hasOtherFrontends || !node.HasClientTunnel)
}

// publishedNumber returns the port that clients connect to, or 0 if the load balancer has not granted it.
func publishedNumber(s *corev1.Service, port *corev1.ServicePort) int32 {
	if s.Spec.Type == corev1.ServiceTypeNodePort {
		return port.NodePort
	}
	given := s.Status.LoadBalancer.Ingress
	if len(given) > 0 && listsPort(given[0].Ports, port) {
		return port.Port
	}
	return 0
}
