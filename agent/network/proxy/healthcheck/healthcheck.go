// Package healthcheck serves kube-proxy's health endpoints for external load balancers. Each Service with
// externalTrafficPolicy Local has a health check node port, which reports whether the node has local
// endpoints. Nodes without local endpoints drop the Service's traffic.
package healthcheck

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/network/proxy"
)

// Check is the health check of one Service on this node.
type Check struct {
	Port uint16
	// Endpoints is the number of ready endpoints on the node.
	Endpoints int
}

// Checks finds the Services that have a health check node port, and counts their endpoints on a node. It
// counts those of the requested family if the Service has that family, and those of the other family
// otherwise.
func Checks(services []*corev1.Service, endpointSlices []*discoveryv1.EndpointSlice, node string, isIPv6 bool) map[types.NamespacedName]Check {
	out, families := map[types.NamespacedName]Check{}, map[types.NamespacedName]discoveryv1.AddressType{}
	for _, s := range services {
		if wanted(s) {
			name := types.NamespacedName{Namespace: s.Namespace, Name: s.Name}
			out[name], families[name] = Check{Port: uint16(s.Spec.HealthCheckNodePort)}, familyOf(s, isIPv6)
		}
	}
	if len(out) == 0 {
		return out
	}
	ready := map[types.NamespacedName]map[string]bool{}
	for _, slice := range endpointSlices {
		name := types.NamespacedName{Namespace: slice.Namespace, Name: slice.Labels[discoveryv1.LabelServiceName]}
		if _, ok := out[name]; !ok || proxy.IsHeadless(slice) || slice.AddressType != families[name] || len(slice.Ports) == 0 {
			continue
		}
		for i := range slice.Endpoints {
			e := &slice.Endpoints[i]
			if e.NodeName == nil || *e.NodeName != node || (e.Conditions.Ready != nil && !*e.Conditions.Ready) || len(e.Addresses) == 0 {
				continue
			}
			if ready[name] == nil {
				ready[name] = map[string]bool{}
			}
			ready[name][e.Addresses[0]] = true
		}
	}
	for name, addresses := range ready {
		out[name] = Check{Port: out[name].Port, Endpoints: len(addresses)}
	}
	return out
}

func wanted(s *corev1.Service) bool {
	return !proxy.IsForOtherProxy(s) && s.Spec.Type == corev1.ServiceTypeLoadBalancer && s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal &&
		s.Spec.HealthCheckNodePort != 0
}

// familyOf is the preferred family if the Service has an address of it, and the other one if not.
func familyOf(s *corev1.Service, isIPv6 bool) discoveryv1.AddressType {
	has := func(isIPv6 bool) bool {
		return slices.ContainsFunc(append([]string{s.Spec.ClusterIP}, s.Spec.ClusterIPs...), func(ip string) bool {
			a, err := netip.ParseAddr(ip)
			return err == nil && a.Is6() == isIPv6
		})
	}
	if has(true) && (isIPv6 || !has(false)) {
		return discoveryv1.AddressTypeIPv6
	}
	return discoveryv1.AddressTypeIPv4
}
