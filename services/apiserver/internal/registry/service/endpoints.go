package service

import (
	"net"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/published"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Endpoints defines the Endpoints kind.
func Endpoints() *registry.Kind {
	return registry.Define(corev1.SchemeGroupVersion, &corev1.EndpointsList{}, registry.Definition[*corev1.Endpoints]{
		ShortNames: []string{"ep"}, Namespaced: true, CreateOnUpdate: true,

		Default:   defaultEndpoints,
		Validate:  validateEndpoints,
		Ratcheted: validateAppProtocols,
		Warnings:  endpointsWarnings,

		Columns: []registry.Column{
			registry.ColumnOf("Endpoints", "string", corev1.Endpoints{}.SwaggerDoc()["subsets"], func(obj *corev1.Endpoints) any {
				return endpointAddresses(obj)
			}),
			registry.Age(),
		},
	})
}

func defaultEndpoints(obj *corev1.Endpoints) {
	for i := range obj.Subsets {
		for j := range obj.Subsets[i].Ports {
			if p := &obj.Subsets[i].Ports[j]; p.Protocol == "" {
				p.Protocol = corev1.ProtocolTCP
			}
		}
	}
}

// endpointAddresses shows the first combinations of an address and a port, such as "10.244.0.3:8000", and counts the others.
func endpointAddresses(obj *corev1.Endpoints) string {
	const maxShown = 3
	var shown []string
	total := 0
	for _, subset := range obj.Subsets {
		// A headless service without ports has addresses alone.
		portless := len(subset.Ports) == 0 || (len(subset.Ports) == 1 && published.IsPlaceholder(subset.Ports[0].Name, subset.Ports[0].Port))
		combinations := len(subset.Addresses) * max(len(subset.Ports), 1)
		total += combinations
		for i := range min(combinations, maxShown-len(shown)) {
			text := subset.Addresses[i%len(subset.Addresses)].IP
			if !portless {
				text = net.JoinHostPort(text, strconv.Itoa(int(subset.Ports[i/len(subset.Addresses)].Port)))
			}
			shown = append(shown, text)
		}
	}
	return registry.FirstOf(shown, total, registry.NoneCell)
}
