package aggregation

import (
	"strings"

	apidiscoveryv2 "k8s.io/api/apidiscovery/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Discover returns the version's aggregated discovery entry from the server's last response. It is marked
// stale if the API is unavailable.
func (p *API) Discover() apidiscoveryv2.APIVersionDiscovery {
	out := apidiscoveryv2.APIVersionDiscovery{Version: p.spec.Version, Freshness: apidiscoveryv2.DiscoveryFreshnessStale}
	if said := p.resources.Load(); said != nil {
		out.Resources = *said
		if p.Available {
			out.Freshness = apidiscoveryv2.DiscoveryFreshnessCurrent
		}
	}
	return out
}

// Discovered converts resources from unaggregated discovery, which lists subresources alongside their
// resources.
func Discovered(list []metav1.APIResource) []apidiscoveryv2.APIResourceDiscovery {
	out, index := []apidiscoveryv2.APIResourceDiscovery{}, map[string]int{}
	add := func(r apidiscoveryv2.APIResourceDiscovery) int {
		index[r.Resource], out = len(out), append(out, r)
		return len(out) - 1
	}
	for _, r := range list {
		if !strings.Contains(r.Name, "/") {
			add(apidiscoveryv2.APIResourceDiscovery{
				Resource: r.Name, ResponseKind: responseKind(r), Scope: scopeOf(r), SingularResource: r.SingularName,
				Verbs: r.Verbs, ShortNames: r.ShortNames, Categories: r.Categories,
			})
		}
	}
	for _, r := range list {
		name, sub, ok := strings.Cut(r.Name, "/")
		if !ok {
			continue
		}
		at, ok := index[name]
		if !ok {
			// Clients expect a kind, if only an empty one.
			at = add(apidiscoveryv2.APIResourceDiscovery{Resource: name, ResponseKind: &metav1.GroupVersionKind{}, Scope: scopeOf(r)})
		}
		out[at].Subresources = append(out[at].Subresources, apidiscoveryv2.APISubresourceDiscovery{
			Subresource: sub, ResponseKind: responseKind(r), Verbs: r.Verbs,
		})
	}
	return out
}

func responseKind(r metav1.APIResource) *metav1.GroupVersionKind {
	return &metav1.GroupVersionKind{Group: r.Group, Version: r.Version, Kind: r.Kind}
}

func scopeOf(r metav1.APIResource) apidiscoveryv2.ResourceScope {
	if r.Namespaced {
		return apidiscoveryv2.ScopeNamespace
	}
	return apidiscoveryv2.ScopeCluster
}
