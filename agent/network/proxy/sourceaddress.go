package proxy

import (
	"cmp"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// sliceController is the managed-by label of the EndpointSlices that list the pods which a Service selects.
const sliceController = "endpointslice-controller.k8s.io"

// SourceAddress is a pod whose connections come from its Service's cluster IP, if they go to another such pod.
//
// The destination's node translates the source, as its last step. NetworkPolicies and the pod network therefore see
// only the pod's address, and replies need no route to the cluster IP.
type SourceAddress struct {
	Pod, ClusterIP netip.Addr
	// Local is true if the pod is on this node.
	Local bool `json:",omitzero"`
}

// sourceClaim is the SourceAddress that one Service gives to a pod.
type sourceClaim struct {
	SourceAddress
	service *corev1.Service
}

// sourceClaims returns a claim for each pod of a Service with dockercompat.SourceAddress, whatever the pod's conditions.
// Other endpoints than the controller's are ignored, because their author could list the pods of any namespace.
func sourceClaims(s *corev1.Service, endpointSlices []*discoveryv1.EndpointSlice, node *Options) (claims []sourceClaim) {
	if !dockercompat.Enabled(s.Annotations, dockercompat.SourceAddress) || len(s.Spec.Selector) == 0 {
		return nil
	}
	clusterIP := node.clusterIP(s)
	for _, slice := range endpointSlices {
		if slice.Labels[discoveryv1.LabelManagedBy] != sliceController {
			continue
		}
		for i := range slice.Endpoints {
			e := &slice.Endpoints[i]
			if pod := node.podAddress(e); pod.IsValid() {
				claims = append(claims, sourceClaim{SourceAddress{Pod: pod, ClusterIP: clusterIP, Local: node.runs(e)}, s})
			}
		}
	}
	return claims
}

// podAddress returns the zero Addr for an endpoint outside the pod network, such as a pod in the host's network.
func (o *Options) podAddress(e *discoveryv1.Endpoint) netip.Addr {
	if len(e.Addresses) == 0 {
		return netip.Addr{}
	}
	address, err := netip.ParseAddr(e.Addresses[0])
	if err != nil || !o.ClusterCIDR.Contains(address) {
		return netip.Addr{}
	}
	return address
}

// chooseSources gives each pod the address of its oldest Service, so that another Service changes nothing. A node without
// such a pod translates nothing, and gets nil.
func chooseSources(claims []sourceClaim) []SourceAddress {
	if !slices.ContainsFunc(claims, func(c sourceClaim) bool { return c.Local }) {
		return nil
	}
	slices.SortFunc(claims, compareSourceClaims)
	sources := make([]SourceAddress, 0, len(claims))
	for len(claims) > 0 {
		first, count := claims[0], 1
		isContested := false
		for ; count < len(claims) && claims[count].Pod == first.Pod; count++ {
			isContested = isContested || claims[count].service.Namespace != first.service.Namespace
		}
		// If two namespaces list an address, one of them has a stale endpoint.
		if !isContested {
			sources = append(sources, first.SourceAddress)
		}
		claims = claims[count:]
	}
	return sources
}

func compareSourceClaims(a, b sourceClaim) int {
	if order := a.Pod.Compare(b.Pod); order != 0 {
		return order
	}
	return cmp.Or(a.service.CreationTimestamp.Compare(b.service.CreationTimestamp.Time), cmp.Compare(a.service.Name, b.service.Name))
}
