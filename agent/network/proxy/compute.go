package proxy

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// defaultAffinity is Kubernetes' default timeout for ClientIP session affinity.
const defaultAffinity = 3 * time.Hour

// Compute turns Services and their EndpointSlices into the rules of one node.
// It is pure, and its result does not depend on the order of its arguments.
func Compute(services []*corev1.Service, endpointSlices []*discoveryv1.EndpointSlice, node Options) Rules {
	return new(Cache).Compute(services, endpointSlices, node)
}

// serviceRules is one Service's contribution to the rules, before conflicts over external addresses are
// resolved.
type serviceRules struct {
	services []Service // sorted
	guards   []Guard
	claims   []claim
	sources  []sourceClaim
}

func serviceRulesOf(s *corev1.Service, endpointSlices []*discoveryv1.EndpointSlice, node *Options) *serviceRules {
	out, clusterIP := &serviceRules{guards: guards(s, node), claims: claims(s, node)}, node.clusterIP(s)
	for i := range s.Spec.Ports {
		out.services = append(out.services, computePort(s, &s.Spec.Ports[i], clusterIP, endpointSlices, node)...)
	}
	if dockercompat.Enabled(s.Annotations, dockercompat.AllPorts) {
		out.services = append(out.services, allPorts(s, out.services, endpointSlices, node)...)
	}
	slices.SortFunc(out.services, compareServices)
	out.sources = sourceClaims(s, endpointSlices, node)
	return out
}

// combine merges per-Service rules, which must be sorted by name. It does not modify them.
func combine(perService []*serviceRules, node *Options) Rules {
	rules := Rules{
		NodeAddresses: slices.Compact(slices.SortedFunc(slices.Values(node.NodeAddresses), netip.Addr.Compare)),
		ClusterCIDR:   node.ClusterCIDR,
		ServiceCIDR:   node.ServiceCIDR,
	}
	for _, p := range node.Further {
		if node.has(p.Addr()) {
			rules.Further = append(rules.Further, p)
		}
	}
	total := 0
	for _, s := range perService {
		total += len(s.services)
	}
	rules.Services = slices.Grow(rules.Services, total)
	var claimed []claim
	var sources []sourceClaim
	for _, s := range perService {
		rules.Services = append(rules.Services, s.services...)
		rules.Guards = append(rules.Guards, s.guards...)
		claimed = append(claimed, s.claims...)
		sources = append(sources, s.sources...)
	}
	rules.Sources = chooseSources(sources)
	rules.resolveConflicts(claimed)
	slices.SortFunc(rules.Guards, func(a, b Guard) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), a.Address.Compare(b.Address))
	})
	return rules
}

func compareServices(a, b Service) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Protocol, b.Protocol),
		cmp.Compare(a.Port, b.Port), a.ClusterIP.Compare(b.ClusterIP), cmp.Compare(a.NodePort, b.NodePort), insideLast(a)-insideLast(b))
}

func insideLast(s Service) int {
	if s.Inside {
		return 1
	}
	return 0
}

// computePort returns one Service, or several if traffic policies give external clients different endpoints
// than the cluster IP has. A change of policies, hints or readiness never ends a flow to an endpoint that is
// still serving.
func computePort(s *corev1.Service, port *corev1.ServicePort, clusterIP netip.Addr, endpointSlices []*discoveryv1.EndpointSlice, node *Options) []Service {
	protocol, ok := protocolOf(port.Protocol)
	if !ok {
		return nil
	}
	return computeProtocol(s, port, protocol, clusterIP, endpointSlices, node)
}

// allPorts returns the services that forward every port of the cluster IP. They are Inside, because IPVS cannot express
// them. The listed ports are repeated there, so that they keep their target ports.
func allPorts(s *corev1.Service, listed []Service, endpointSlices []*discoveryv1.EndpointSlice, node *Options) []Service {
	port := &corev1.ServicePort{Name: everyPort}
	out := computeProtocol(s, port, AnyProtocol, node.clusterIP(s), endpointSlices, node)[:1]
	for _, service := range listed {
		if service.ClusterIP.IsValid() {
			out = append(out, service)
		}
	}
	for i := range out {
		out[i].Inside, out[i].NodePort, out[i].External = true, 0, nil
	}
	return out
}

// computeProtocol is computePort for a supported protocol. The first service has the cluster IP.
func computeProtocol(s *corev1.Service, port *corev1.ServicePort, protocol Protocol, clusterIP netip.Addr,
	endpointSlices []*discoveryv1.EndpointSlice, node *Options,
) []Service {
	all, local := endpointsOf(port, endpointSlices, node)
	out := assignEndpoints(s, port, clusterIP, &all, &local, node)
	for i := range out {
		out[i].Protocol, out[i].Remote = protocol, len(out[i].Endpoints) > 0 && !all.maybeLocal
		if protocol != TCP {
			out[i].Draining = all.draining(out[i].Endpoints)
		}
	}
	return out
}

// assignEndpoints chooses the endpoints for each frontend of a port.
func assignEndpoints(s *corev1.Service, port *corev1.ServicePort, clusterIP netip.Addr, all, local *endpointSet, node *Options) []Service {
	service := Service{Name: nameOf(s, port), ClusterIP: clusterIP, Port: uint16(port.Port), Affinity: affinityOf(s)}
	outside := service
	internalLocal := s.Spec.InternalTrafficPolicy != nil && *s.Spec.InternalTrafficPolicy == corev1.ServiceInternalTrafficPolicyLocal
	if internalLocal {
		service.useLocal(local, all)
	} else {
		service.Endpoints = all.choose()
	}
	nodePort, external := uint16(port.NodePort), externalAddresses(s, port, node)
	if nodePort == 0 && len(external) == 0 {
		return []Service{service}
	}
	externalLocal := s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal || mustNotForward(s, port, node)
	if !internalLocal && !externalLocal {
		service.NodePort, service.External = nodePort, external
		return []Service{service}
	}
	outside.ClusterIP, outside.NodePort, outside.External = netip.Addr{}, nodePort, external
	if len(external) == 0 {
		outside.Port = 0
	}
	outside.Endpoints = all.choose()
	if !externalLocal {
		return []Service{service, outside}
	}
	// As in kube-proxy, the policy does not apply to in-cluster clients. They reach the same endpoints as
	// they would through the load balancer.
	inside := outside
	inside.Inside = true
	outside.PreserveSource = true
	outside.useLocal(local, all)
	if len(inside.Endpoints) == 0 {
		return []Service{service, outside}
	}
	return []Service{service, outside, inside}
}

// useLocal selects the endpoints on this node.
func (s *Service) useLocal(local, all *endpointSet) {
	s.Endpoints = local.choose()
	s.Silent = len(s.Endpoints) == 0 && len(all.choose()) > 0
}

func nameOf(s *corev1.Service, port *corev1.ServicePort) string { return namePrefix(s) + port.Name }

func namePrefix(s *corev1.Service) string { return s.Namespace + "/" + s.Name + ":" }

func protocolOf(p corev1.Protocol) (Protocol, bool) {
	switch p {
	case corev1.ProtocolTCP, "":
		return TCP, true
	case corev1.ProtocolUDP:
		return UDP, true
	default:
		return "", false
	}
}

func affinityOf(s *corev1.Service) time.Duration {
	if s.Spec.SessionAffinity != corev1.ServiceAffinityClientIP {
		return 0
	}
	if c := s.Spec.SessionAffinityConfig; c != nil && c.ClientIP != nil && c.ClientIP.TimeoutSeconds != nil {
		return time.Duration(*c.ClientIP.TimeoutSeconds) * time.Second
	}
	return defaultAffinity
}
