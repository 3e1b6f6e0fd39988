package proxy

import (
	"net/netip"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/internal/model/nodelink"
)

// WithExternalServers routes the Service default/kubernetes to the servers' external addresses, if the node
// uses those addresses itself. servers are the node's host:port addresses of the servers. It changes the list,
// but none of the EndpointSlices.
func WithExternalServers(list []*discoveryv1.EndpointSlice, servers []string) []*discoveryv1.EndpointSlice {
	i := slices.IndexFunc(list, func(s *discoveryv1.EndpointSlice) bool { return s.Name == "kubernetes" && s.Namespace == "default" })
	if i < 0 || list[i].Annotations[nodelink.ServersAnnotation] == "" {
		return list
	}
	externalIPs := nodelink.ParseExternalIPs(list[i].Annotations[nodelink.ServersAnnotation])
	list[i] = list[i].DeepCopy()
	for _, e := range list[i].Endpoints {
		for j, text := range e.Addresses {
			advertised, _ := netip.ParseAddr(text)
			external, ok := externalIPs[advertised]
			if ok && external.Is6() == advertised.Is6() && slices.ContainsFunc(servers, func(server string) bool {
				at, _ := netip.ParseAddrPort(server)
				return at.Addr() == external
			}) {
				e.Addresses[j] = external.String()
			}
		}
	}
	return list
}
