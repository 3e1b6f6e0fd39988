package dns

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// aliasKeys returns a Service's values in indexAlias.
func aliasKeys(s *corev1.Service) []string {
	var keys []string
	for _, name := range dockercompat.Names(s.Annotations, dockercompat.DNSAliases) {
		keys = append(keys, s.Namespace+"/"+name)
	}
	return keys
}

// alias answers <alias>.<namespace>.svc with the records of all Services that have the alias. The parents of an alias
// with dots get NXDOMAIN, because musl ends its search at a name that exists without records.
func (z zone) alias(q dns.Question, namespace, name string) result {
	services := slices.Clone(z.services.ByIndex(indexAlias, namespace+"/"+name))
	slices.SortFunc(services, func(a, b *corev1.Service) int { return strings.Compare(a.Name, b.Name) })
	found := z.ofServices(q, services)
	// Every pod searches svc.<domain>, so the alias api.example of the namespace com would capture api.example.com. A
	// name without dots can capture no more than a Service's name.
	if len(services) > 0 && strings.Contains(name, ".") {
		found.private = namespace
	}
	return found
}

func (z zone) ofServices(q dns.Question, services []*corev1.Service) result {
	merged := notFound
	for _, s := range services {
		r := z.ofService(q, s, nil)
		if r.alias != "" {
			return r // A name with a CNAME has no other records.
		}
		if r.rcode == dns.RcodeSuccess {
			merged = result{answer: append(merged.answer, r.answer...), extra: append(merged.extra, r.extra...)}
		}
	}
	return merged.distinct()
}

// restrictAlias hides an answer from other namespaces, if it is that of a private alias.
func (s *Server) restrictAlias(p *packed, asked question) (err error) {
	found, _ := s.zone.lookup(asked.inClass())
	if found.private == "" {
		return nil
	}
	missing := authoritative(asked, notFound)
	missing.Ns = []dns.RR{s.zone.soa()}
	if p.public, err = pack(missing, p.stored); err != nil {
		return err
	}
	p.private, p.public.ours = found.private, true
	return nil
}

// inNamespace reports whether a client is a pod of the namespace. EndpointSlices identify the pods of a node whose agent
// is stopped, and this node's pods until a server has responded.
func (s *Server) inNamespace(client netip.Addr, namespace string) bool {
	if s.cfg.Namespaces != nil {
		if local := s.cfg.Namespaces(client); len(local) > 0 {
			return slices.Contains(local, namespace)
		}
	}
	return slices.ContainsFunc(s.cfg.EndpointSlices.ByIndex(indexAddress, client.String()), func(slice *discoveryv1.EndpointSlice) bool {
		return slice.Namespace == namespace
	})
}
