package proxy

import (
	"fmt"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"
)

// BenchmarkCompute is what a cluster with 10,000 services of three endpoints costs a node before
// the kernel is told: the first time, and for each change.
func BenchmarkCompute(b *testing.B) {
	var services []*corev1.Service
	var endpoints []*discoveryv1.EndpointSlice
	at := netip.MustParseAddr("10.96.1.1")
	for i := range 10_000 {
		name := fmt.Sprintf("web-%d", i)
		services = append(services, &corev1.Service{Namespace: "default", Name: name,
			Spec: corev1.ServiceSpec{ClusterIP: at.String(), ClusterIPs: []string{at.String()}, Ports: []corev1.ServicePort{{Port: 80, Protocol: corev1.ProtocolTCP}}}})
		at = at.Next()
		slice := &discoveryv1.EndpointSlice{Namespace: "default", Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: name},
			AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{Name: new(""), Port: ptr.To[int32](8080), Protocol: ptr.To(corev1.ProtocolTCP)}}}
		for j := range 3 {
			slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{NodeName: new("other"), Addresses: []string{fmt.Sprintf("10.244.%d.%d", i>>6, 4*(i%64)+j)}})
		}
		endpoints = append(endpoints, slice)
	}
	node := Options{NodeName: "node", NodeAddresses: []netip.Addr{netip.MustParseAddr("192.168.77.1")},
		ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12")}
	b.Run("first", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if rules := Compute(services, endpoints, node); len(rules.Services) != len(services) {
				b.Fatalf("%d services became %d", len(services), len(rules.Services))
			}
		}
	})
	b.Run("one changed", func(b *testing.B) {
		var cache Cache
		cache.Compute(services, endpoints, node)
		b.ReportAllocs()
		for b.Loop() {
			services[5000], endpoints[5000] = services[5000].DeepCopy(), endpoints[5000].DeepCopy()
			cache.Compute(services, endpoints, node)
		}
	})
}
