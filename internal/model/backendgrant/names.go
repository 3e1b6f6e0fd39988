package backendgrant

import (
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// target is what a host stands for. The zero value is a name outside the cluster.
type target struct {
	address  netip.Addr
	services []*corev1.Service
	// namespace and name are set if the host can only be a Service's name, even if that Service does not exist.
	namespace, name string
}

// resolve follows the search path of a proxy's pod.
func (r *Rule) resolve(host string) target {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	if address, ok := parseAddress(host); ok {
		return target{address: address}
	}
	labels := strings.Split(strings.TrimSuffix(host, "."+r.Domain), ".")
	last := len(labels) - 1
	switch {
	case last == 2 && labels[last] == "pod": // DNS does not verify the namespace in such a name.
		return target{address: dashedAddress(labels[0])}
	case last >= 2 && labels[last] == "svc":
		return target{services: r.named(labels[:last]), namespace: labels[last-1], name: labels[last-2]}
	}
	services := r.named(slices.Concat(labels, []string{ingressconfig.Namespace}))
	if len(services) == 0 {
		services = r.named(labels)
	}
	return target{services: services}
}

// named returns the Services for SERVICE.NAMESPACE, ALIAS.NAMESPACE or ENDPOINT.SERVICE.NAMESPACE.
func (r *Rule) named(labels []string) []*corev1.Service {
	switch len(labels) {
	case 2:
		services := r.Objects.Services(nameKey(labels[1], labels[0]))
		if len(services) == 0 {
			services = r.Objects.Services(aliasKey(labels[1], labels[0]))
		}
		return services
	case 3:
		if r.hasEndpoint(labels[2], labels[1], labels[0]) {
			return r.Objects.Services(nameKey(labels[2], labels[1]))
		}
	}
	return nil
}

// hasEndpoint keeps the Service example in the namespace com from claiming every name under example.com.
func (r *Rule) hasEndpoint(namespace, service, name string) bool {
	all := r.Objects.EndpointSlices(nameKey(namespace, service))
	for _, slice := range all {
		for _, endpoint := range slice.Endpoints {
			if ptr.Deref(endpoint.Hostname, "") == name {
				return true
			}
		}
	}
	return slices.Contains(addressesIn(all), dashedAddress(name))
}

// dashedAddress reads a label such as 10-244-1-2, or returns the zero value.
func dashedAddress(label string) netip.Addr {
	address, ok := parseAddress(strings.ReplaceAll(label, "-", "."))
	if !ok {
		address, _ = parseAddress(strings.ReplaceAll(label, "-", ":"))
	}
	return address
}

func parseAddress(text string) (netip.Addr, bool) {
	address, err := netip.ParseAddr(text)
	return address.Unmap().WithZone(""), err == nil
}
