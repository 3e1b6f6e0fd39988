package dns

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"
)

// endpoint is an address, with ports, that a Service's name resolves to.
type endpoint struct {
	name  string // label under the Service's name; empty for a cluster IP
	addr  netip.Addr
	ports []port
}

type port struct {
	name     string
	protocol corev1.Protocol
	number   uint16
}

// targets returns what a Service's name resolves to: its cluster IPs, or its endpoints if it is headless.
func (z zone) targets(s *corev1.Service) []endpoint {
	own := clusterIPs(s)
	if len(own) == 0 {
		return z.endpoints(s)
	}
	var ports []port
	for _, p := range s.Spec.Ports {
		ports = append(ports, port{p.Name, cmp.Or(p.Protocol, corev1.ProtocolTCP), uint16(p.Port)})
	}
	out := make([]endpoint, 0, len(own))
	for _, a := range own {
		out = append(out, endpoint{addr: a, ports: ports})
	}
	return out
}

// endpoints returns a Service's published endpoints. The ports come from the EndpointSlices, because a
// headless Service need not list any.
func (z zone) endpoints(s *corev1.Service) []endpoint {
	var out []endpoint
	for _, slice := range z.slices.ByIndex(indexService, s.Namespace+"/"+s.Name) {
		ports := portsOf(slice)
		for i := range slice.Endpoints {
			e := &slice.Endpoints[i]
			for _, a := range published(s, e) {
				out = append(out, endpoint{endpointName(e, a), a, ports})
			}
		}
	}
	return out
}

func portsOf(slice *discoveryv1.EndpointSlice) []port {
	var out []port
	for _, p := range slice.Ports {
		if p.Port != nil {
			out = append(out, port{ptr.Deref(p.Name, ""), ptr.Deref(p.Protocol, corev1.ProtocolTCP), uint16(*p.Port)})
		}
	}
	return out
}

// published returns an endpoint's IP addresses if it is ready, or if the Service publishes unready addresses.
func published(s *corev1.Service, e *discoveryv1.Endpoint) []netip.Addr {
	if !ptr.Deref(e.Conditions.Ready, true) && !s.Spec.PublishNotReadyAddresses {
		return nil
	}
	var out []netip.Addr
	for _, a := range e.Addresses {
		if addr, err := netip.ParseAddr(a); err == nil {
			out = append(out, addr)
		}
	}
	return out
}

// endpointName is the endpoint's hostname, or its address with dashes.
func endpointName(e *discoveryv1.Endpoint, a netip.Addr) string {
	if name := ptr.Deref(e.Hostname, ""); name != "" {
		return strings.ToLower(name)
	}
	name := strings.NewReplacer(".", "-", ":", "-").Replace(a.String())
	if strings.HasSuffix(name, "-") { // A hostname cannot end in a dash.
		name += "0"
	}
	return name
}

// endpointNames returns the full names of the endpoints that have an address. As in CoreDNS, there
// is one for each Service. Names with a hostname come first, because resolvers return the first.
func (z zone) endpointNames(addr netip.Addr) []string {
	var named, generated []string
	for _, slice := range z.slices.ByIndex(indexAddress, addr.String()) {
		s, ok := z.services.Get(slice.Namespace, slice.Labels[discoveryv1.LabelServiceName])
		if !ok || s.Spec.Type == corev1.ServiceTypeExternalName {
			continue
		}
		for i := range slice.Endpoints {
			e := &slice.Endpoints[i]
			if !slices.Contains(published(s, e), addr) {
				continue
			}
			name := endpointName(e, addr) + "." + s.Name + "." + s.Namespace + ".svc." + z.domain
			if ptr.Deref(e.Hostname, "") != "" {
				named = append(named, name)
			} else {
				generated = append(generated, name)
			}
		}
	}
	slices.Sort(named)
	slices.Sort(generated)
	return slices.Compact(append(named, generated...))
}
