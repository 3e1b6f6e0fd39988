package proxy

import (
	"net/netip"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"
)

// topologyHints implements topology-aware routing (trafficDistribution) from EndpointSlice hints. As in
// kube-proxy, node or zone hints apply only if every ready endpoint has one and at least one matches this
// node, so traffic is never dropped for lack of a nearby endpoint.
type topologyHints struct{ node, zone hinted }

// hinted collects the endpoints whose hints of one kind match this node.
type hinted struct {
	here   []netip.AddrPort
	absent bool // some endpoint has no such hint
}

// add records the hints of an endpoint with these ready addresses.
func (n *topologyHints) add(hints *discoveryv1.EndpointHints, ready []netip.AddrPort, node *Options) {
	if len(ready) == 0 {
		return
	}
	if hints == nil {
		hints = &discoveryv1.EndpointHints{}
	}
	n.node.add(ready, len(hints.ForNodes), slices.ContainsFunc(hints.ForNodes, func(h discoveryv1.ForNode) bool { return h.Name == node.NodeName }))
	n.zone.add(ready, len(hints.ForZones), slices.ContainsFunc(hints.ForZones, func(h discoveryv1.ForZone) bool { return h.Name == node.Zone }))
}

func (h *hinted) add(ready []netip.AddrPort, hints int, here bool) {
	h.absent = h.absent || hints == 0
	if here {
		h.here = append(h.here, ready...)
	}
}

// choose returns the subset of the ready endpoints to use.
func (n *topologyHints) choose(ready []netip.AddrPort) []netip.AddrPort {
	for _, kind := range []hinted{n.node, n.zone} {
		if !kind.absent && len(kind.here) > 0 {
			return kind.here
		}
	}
	return ready
}
