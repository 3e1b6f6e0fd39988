package dns

import (
	"slices"
	"strings"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"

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
