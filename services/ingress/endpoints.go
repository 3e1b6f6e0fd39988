package ingress

import (
	"cmp"
	"net/netip"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/ingress/upstream"
)

const byService = "service"

func serviceOf(s *discoveryv1.EndpointSlice) types.NamespacedName {
	return types.NamespacedName{Namespace: s.Namespace, Name: s.Labels[discoveryv1.LabelServiceName]}
}

// identity returns the metadata that a cache needs to distinguish objects and their versions.
func identity(m *metav1.ObjectMeta) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: m.Namespace, Name: m.Name, UID: m.UID, ResourceVersion: m.ResourceVersion}
}

// trim keeps only what endpointsOf reads, because each proxy caches all EndpointSlices in the cluster.
func trim(s *discoveryv1.EndpointSlice) {
	service, traits := serviceOf(s).Name, traitsOf(s)
	s.ObjectMeta = identity(&s.ObjectMeta)
	s.Labels = map[string]string{discoveryv1.LabelServiceName: service}
	traits.Side.Mark(&s.ObjectMeta)
	if traits.MaySleep {
		s.Labels[podsleep.SliceLabel] = "true"
	}
	for i, e := range s.Endpoints {
		s.Endpoints[i] = discoveryv1.Endpoint{Addresses: e.Addresses, Conditions: e.Conditions}
	}
}

func traitsOf(s *discoveryv1.EndpointSlice) upstream.Traits {
	return upstream.Traits{Side: rollout.SideOf(s), MaySleep: s.Labels[podsleep.SliceLabel] == "true"}
}

// The ranks of endpoints, best first. A dual-stack pod is in two slices, but must get only one share of the
// requests.
const (
	readyIPv4 = iota
	readyIPv6
	terminatingIPv4
	terminatingIPv6
	unusable
)

// rankOf counts an endpoint that a rollout has withdrawn as ready, because previews need it. Its side's share keeps
// other requests away.
func rankOf(c discoveryv1.EndpointConditions, address netip.Addr, inRollout bool) int {
	family := 0
	if address.Is6() {
		family = readyIPv6 - readyIPv4
	}
	switch {
	case ptr.Deref(c.Ready, true), inRollout && ptr.Deref(c.Serving, false) && !ptr.Deref(c.Terminating, false):
		return readyIPv4 + family
	case ptr.Deref(c.Serving, true) && ptr.Deref(c.Terminating, false):
		return terminatingIPv4 + family
	}
	return unusable
}

// endpointsOf returns the best-ranked endpoints for each port of a Service, or nil if there are none, and the
// traits of the endpoints that have any. It reorders of.
func endpointsOf(of []*discoveryv1.EndpointSlice) (map[string][]netip.AddrPort, map[netip.AddrPort]upstream.Traits) {
	ranked := map[string]*[unusable][]netip.AddrPort{}
	traits := map[netip.AddrPort]upstream.Traits{}
	// An endpoint can be in two slices for a while, and its traits must not alternate.
	slices.SortFunc(of, func(a, b *discoveryv1.EndpointSlice) int { return cmp.Compare(a.Name, b.Name) })
	for _, s := range of {
		own := traitsOf(s)
		for _, e := range s.Endpoints {
			if len(e.Addresses) == 0 {
				continue
			}
			address, err := netip.ParseAddr(e.Addresses[0]) // Further addresses have no meaning, and FQDNs are not supported.
			rank := rankOf(e.Conditions, address, own.Side.Revision != "")
			for _, p := range s.Ports {
				if err != nil || rank == unusable || p.Port == nil {
					continue
				}
				name := ptr.Deref(p.Name, "")
				if ranked[name] == nil {
					ranked[name] = new([unusable][]netip.AddrPort)
				}
				target := netip.AddrPortFrom(address, uint16(*p.Port))
				ranked[name][rank] = append(ranked[name][rank], target)
				if own != (upstream.Traits{}) {
					traits[target] = own
				}
			}
		}
	}
	if len(ranked) == 0 {
		return nil, nil
	}
	best := make(map[string][]netip.AddrPort, len(ranked))
	for name, lists := range ranked {
		list := lists[slices.IndexFunc(lists[:], func(l []netip.AddrPort) bool { return len(l) > 0 })]
		slices.SortFunc(list, netip.AddrPort.Compare)
		best[name] = slices.Compact(list)
	}
	return best, traits
}
