package dns

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
)

// The indexes that lookups use.
const (
	indexService   = "dns-service"   // of EndpointSlices: namespace/service
	indexAddress   = "dns-address"   // of both: an IP address
	indexNamespace = "dns-namespace" // of Services
	indexAlias     = "dns-alias"     // of Services: namespace/alias, in lower case
)

// Indexed is a cache that accepts indexes, such as an informer.
type Indexed[T any] interface {
	AddIndex(name string, values func(T) []string)
}

// AddIndexes adds the indexes that a Server needs. Call it before the informers run.
func AddIndexes(services Indexed[*corev1.Service], endpointSlices Indexed[*discoveryv1.EndpointSlice]) {
	services.AddIndex(indexNamespace, func(s *corev1.Service) []string { return []string{s.Namespace} })
	services.AddIndex(indexAlias, aliasKeys)
	services.AddIndex(indexAddress, func(s *corev1.Service) []string {
		var out []string
		for _, a := range clusterIPs(s) {
			out = append(out, a.String())
		}
		return out
	})
	endpointSlices.AddIndex(indexService, func(s *discoveryv1.EndpointSlice) []string {
		return []string{s.Namespace + "/" + s.Labels[discoveryv1.LabelServiceName]}
	})
	endpointSlices.AddIndex(indexAddress, func(s *discoveryv1.EndpointSlice) []string {
		var out []string
		for i := range s.Endpoints {
			for _, text := range s.Endpoints[i].Addresses {
				if a, err := netip.ParseAddr(text); err == nil { // IPv6 has several spellings.
					out = append(out, a.String())
				}
			}
		}
		slices.Sort(out)
		return slices.Compact(out)
	})
}

// clusterIPs returns a Service's cluster IPs, one per family, or none if it is headless.
func clusterIPs(s *corev1.Service) []netip.Addr {
	list := s.Spec.ClusterIPs
	if len(list) == 0 {
		list = []string{s.Spec.ClusterIP}
	}
	var out []netip.Addr
	for _, text := range list {
		if a, err := netip.ParseAddr(text); err == nil {
			out = append(out, a)
		}
	}
	return out
}

// service answers the names below svc.<domain>, whose labels are given without
// "svc".
func (z zone) service(q dns.Question, labels []string) result {
	switch len(labels) {
	case 0:
		return result{}
	case 1:
		if len(z.services.ByIndex(indexNamespace, labels[0])) == 0 {
			return notFound
		}
		return result{}
	}
	namespace, labels := labels[len(labels)-1], labels[:len(labels)-1]
	if s, ok := z.services.Get(namespace, labels[len(labels)-1]); ok {
		// A Service keeps its name even while it has no records.
		if r := z.ofService(q, s, labels[:len(labels)-1]); r.rcode != dns.RcodeNameError || len(labels) == 1 {
			return r
		}
	}
	return z.alias(q, namespace, strings.Join(labels, "."))
}

// ofService answers a Service's name, or the name that has these labels before it.
func (z zone) ofService(q dns.Question, s *corev1.Service, labels []string) result {
	if s.Spec.Type == corev1.ServiceTypeExternalName {
		return externalName(q, s, len(labels) == 0)
	}
	switch len(labels) {
	case 0:
		return z.endpointsResult(q, s, z.targets(s))
	case 1:
		return z.belowService(q, s, labels[0])
	case 2:
		return z.port(q, s, labels[0], labels[1])
	default:
		return notFound
	}
}

// externalName answers with a CNAME. The API accepts an IP address as externalName, but a CNAME cannot point
// to one.
func externalName(q dns.Question, s *corev1.Service, exact bool) result {
	if _, err := netip.ParseAddr(s.Spec.ExternalName); err == nil || !exact {
		return notFound
	}
	target := dns.Fqdn(s.Spec.ExternalName)
	return result{alias: target, answer: []dns.RR{&dns.CNAME{Hdr: header(q.Name, dns.TypeCNAME), Target: target}}}
}

// belowService answers <endpoint>.<service>.<namespace>.svc, and the empty parent of a port's SRV name.
func (z zone) belowService(q dns.Question, s *corev1.Service, label string) result {
	if protocol, ok := strings.CutPrefix(label, "_"); ok {
		for _, e := range z.targets(s) {
			if slices.ContainsFunc(e.ports, func(p port) bool { return strings.EqualFold(string(p.protocol), protocol) }) {
				return result{}
			}
		}
		return notFound
	}
	return z.endpointsResult(q, s, slices.DeleteFunc(z.endpoints(s), func(e endpoint) bool { return e.name != label }))
}

// port answers _port._protocol.<service>.<namespace>.svc.
func (z zone) port(q dns.Question, s *corev1.Service, name, protocol string) result {
	r, found := result{}, false
	for _, e := range z.targets(s) {
		for _, p := range e.ports {
			if p.name == "" || "_"+p.name != name || !strings.EqualFold("_"+string(p.protocol), protocol) {
				continue
			}
			found = true
			if q.Qtype == dns.TypeSRV {
				z.addSRV(&r, q, s, e, p)
			}
		}
	}
	if !found {
		return notFound
	}
	return r.distinct()
}

// endpointsResult answers for a name that these endpoints share. Without endpoints, the result is NXDOMAIN.
func (z zone) endpointsResult(q dns.Question, s *corev1.Service, endpoints []endpoint) result {
	if len(endpoints) == 0 {
		return notFound
	}
	var r result
	var addrs []netip.Addr
	for _, e := range endpoints {
		addrs = append(addrs, e.addr)
		for _, p := range e.ports {
			if q.Qtype == dns.TypeSRV {
				z.addSRV(&r, q, s, e, p)
			}
		}
	}
	if q.Qtype == dns.TypeSRV {
		return r.distinct()
	}
	return addressesResult(q, addrs...)
}

// addressesResult returns the distinct addresses that match the question's type.
func addressesResult(q dns.Question, addrs ...netip.Addr) result {
	var r result
	slices.SortFunc(addrs, netip.Addr.Compare)
	for _, a := range slices.Compact(addrs) {
		if rr := address(q.Name, a); rr.Header().Rrtype == q.Qtype {
			r.answer = append(r.answer, rr)
		}
	}
	return r
}

// addSRV adds a port's SRV record, and the address record of its target.
func (z zone) addSRV(r *result, q dns.Question, s *corev1.Service, e endpoint, p port) {
	target := s.Name + "." + s.Namespace + ".svc." + z.domain
	if e.name != "" {
		target = e.name + "." + target
	}
	r.answer = append(r.answer, &dns.SRV{Hdr: header(q.Name, dns.TypeSRV), Weight: 100, Port: p.number, Target: target})
	r.extra = append(r.extra, address(target, e.addr))
}

// distinct removes duplicate records: a pod is in two slices while it moves, and pods may share a
// hostname.
func (r result) distinct() result {
	r.answer, r.extra = dns.Dedup(r.answer, nil), dns.Dedup(r.extra, nil)
	return r
}
