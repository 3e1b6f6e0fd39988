package proxy

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"
)

// everyPort names the port that stands for all ports. It is not a valid name in the API.
const everyPort = "*"

// targetPort finds the slice's port number for a Service port. Slices carry the Service port's name, so named
// target ports are already resolved.
func targetPort(slice *discoveryv1.EndpointSlice, port *corev1.ServicePort) (uint16, bool) {
	if port.Name == everyPort {
		return 0, true
	}
	for _, p := range slice.Ports {
		name := ptr.Deref(p.Name, "")
		protocol := ptr.Deref(p.Protocol, corev1.ProtocolTCP)
		want := cmp.Or(port.Protocol, corev1.ProtocolTCP)
		if name == port.Name && protocol == want && p.Port != nil {
			return uint16(*p.Port), true
		}
	}
	return 0, false
}

// endpointsOf returns all endpoints of a Service's port, and those on this node. Hints narrow
// the ready ones of all, and do not affect local.
func endpointsOf(port *corev1.ServicePort, endpointSlices []*discoveryv1.EndpointSlice, node *Options) (all, local endpointSet) {
	var near topologyHints
	for _, slice := range endpointSlices {
		target, ok := targetPort(slice, port)
		if !ok {
			continue
		}
		for i := range slice.Endpoints {
			e := &slice.Endpoints[i]
			ready := len(all.ready)
			all.add(e, target, node)
			near.add(e.Hints, all.ready[ready:], node)
			if node.runs(e) {
				local.add(e, target, node)
			}
		}
	}
	all.ready = near.choose(all.ready)
	return all, local
}

// runs reports whether an endpoint is on this node.
func (o *Options) runs(e *discoveryv1.Endpoint) bool {
	return e.NodeName != nil && *e.NodeName == o.NodeName
}

// endpointSet classifies a Service port's endpoints by their conditions.
type endpointSet struct {
	ready, terminating []netip.AddrPort // terminating ones still serve
	serving            []netip.AddrPort // ready, terminating, or not ready only because their node is not
	maybeLocal         bool             // some endpoint is on this node, or has no node name
}

// add adds an endpoint's first address; the API gives the others no meaning.
func (s *endpointSet) add(e *discoveryv1.Endpoint, port uint16, node *Options) {
	if len(e.Addresses) == 0 {
		return
	}
	addr, err := netip.ParseAddr(e.Addresses[0])
	if err != nil || !node.has(addr) {
		return
	}
	target := netip.AddrPortFrom(addr, port)
	s.maybeLocal = s.maybeLocal || ptr.Deref(e.NodeName, "") == "" || node.runs(e)
	serving := ptr.Deref(e.Conditions.Serving, true)
	if serving {
		s.serving = append(s.serving, target)
	}
	switch {
	case ptr.Deref(e.Conditions.Ready, true):
		s.ready = append(s.ready, target)
	case serving && ptr.Deref(e.Conditions.Terminating, false):
		s.terminating = append(s.terminating, target)
	}
}

// choose returns the endpoints for new connections. It falls back to terminating endpoints if none is ready.
func (s *endpointSet) choose() []netip.AddrPort {
	if len(s.ready) == 0 {
		return normalize(s.terminating)
	}
	return normalize(s.ready)
}

// draining returns the serving endpoints that are not in chosen, which must be sorted.
func (s *endpointSet) draining(chosen []netip.AddrPort) []netip.AddrPort {
	var out []netip.AddrPort
	for _, a := range normalize(s.serving) {
		if _, found := slices.BinarySearchFunc(chosen, a, netip.AddrPort.Compare); !found {
			out = append(out, a)
		}
	}
	return out
}

func normalize(in []netip.AddrPort) []netip.AddrPort {
	out := slices.Clone(in)
	slices.SortFunc(out, netip.AddrPort.Compare)
	return slices.Compact(out)
}
