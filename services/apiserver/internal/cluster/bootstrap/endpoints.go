package bootstrap

import (
	"context"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const portName = "https"

// ensureEndpoints writes all live servers as endpoints of the Service default/kubernetes.
func (c *Controller) ensureEndpoints(ctx context.Context) error {
	addresses := slices.Clone(c.config.Addresses())
	if len(addresses) == 0 {
		return nil
	}
	slices.SortFunc(addresses, netip.AddrPort.Compare)
	addresses = slices.Compact(addresses)
	slice := endpointSlice(addresses)
	if c.config.ExternalIPs != nil {
		if external := c.config.ExternalIPs(); len(external) > 0 {
			slice.Annotations = map[string]string{nodelink.ServersAnnotation: external.String()}
		}
	}
	for _, obj := range []registry.Object{endpoints(addresses), slice} {
		if err := c.put(ctx, obj); err != nil {
			return err
		}
	}
	return nil
}

func endpoints(addresses []netip.AddrPort) *corev1.Endpoints { //nolint:staticcheck // Clients still read it.
	out := &corev1.Endpoints{ //nolint:staticcheck // As above.
		Namespace: "default", Name: "kubernetes", Labels: map[string]string{discoveryv1.LabelSkipMirror: "true"}}
	byPort := map[uint16]int{}
	for _, a := range addresses {
		i, ok := byPort[a.Port()]
		if !ok {
			i = len(out.Subsets)
			byPort[a.Port()] = i
			out.Subsets = append(out.Subsets, corev1.EndpointSubset{ //nolint:staticcheck // As above.
				Ports: []corev1.EndpointPort{{Name: portName, Port: int32(a.Port()), Protocol: corev1.ProtocolTCP}}, //nolint:staticcheck // As above.
			})
		}
		out.Subsets[i].Addresses = append(out.Subsets[i].Addresses, corev1.EndpointAddress{IP: a.Addr().String()}) //nolint:staticcheck // As above.
	}
	return out
}

// endpointSlice uses the first address's port for all endpoints, because a cluster's servers share one port
// number.
func endpointSlice(addresses []netip.AddrPort) *discoveryv1.EndpointSlice {
	name, port, protocol, ready := portName, int32(addresses[0].Port()), corev1.ProtocolTCP, true
	out := &discoveryv1.EndpointSlice{
		Namespace: "default", Name: "kubernetes", Labels: map[string]string{discoveryv1.LabelServiceName: "kubernetes"},
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Name: &name, Port: &port, Protocol: &protocol}},
	}
	for _, a := range addresses {
		if a.Addr().Is6() {
			out.AddressType = discoveryv1.AddressTypeIPv6
		}
		out.Endpoints = append(out.Endpoints, discoveryv1.Endpoint{
			Addresses: []string{a.Addr().String()}, Conditions: discoveryv1.EndpointConditions{Ready: &ready},
		})
	}
	return out
}
