package endpointslice

import (
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"
)

// hints returns an endpoint's topology hints for the Service's trafficDistribution. As in Kubernetes, they
// name its zone and, with PreferSameNode, its node. The fallback is up to the proxies. Endpoints that are not
// ready have no hints.
func hints(distribution *string, e *discoveryv1.Endpoint) *discoveryv1.EndpointHints {
	var out discoveryv1.EndpointHints
	switch ptr.Deref(distribution, "") {
	case corev1.ServiceTrafficDistributionPreferSameNode:
		if e.NodeName != nil {
			out.ForNodes = []discoveryv1.ForNode{{Name: *e.NodeName}}
		}
	case corev1.ServiceTrafficDistributionPreferClose, corev1.ServiceTrafficDistributionPreferSameZone:
	default:
		return nil
	}
	if e.Zone != nil {
		out.ForZones = []discoveryv1.ForZone{{Name: *e.Zone}}
	}
	if !ptr.Deref(e.Conditions.Ready, false) || (out.ForNodes == nil && out.ForZones == nil) {
		return nil
	}
	return &out
}
