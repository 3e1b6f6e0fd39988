package service

import (
	"strconv"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/published"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// EndpointSlice defines the EndpointSlice kind.
func EndpointSlice() *registry.Kind {
	return registry.Define(discoveryv1.SchemeGroupVersion, &discoveryv1.EndpointSliceList{}, registry.Definition[*discoveryv1.EndpointSlice]{
		Namespaced: true,

		Default:       defaultEndpointSlice,
		PrepareCreate: clearTopology,
		PrepareUpdate: func(obj, _ *discoveryv1.EndpointSlice) { clearTopology(obj) },
		SpecChanged: func(obj, old *discoveryv1.EndpointSlice) bool {
			return !validators.Equal(obj.Endpoints, old.Endpoints) || !validators.Equal(obj.Ports, old.Ports) ||
				obj.AddressType != old.AddressType || !validators.Equal(obj.Labels, old.Labels)
		},
		Validate:       validateEndpointSlice,
		ValidateUpdate: validateEndpointSliceUpdate,

		Warnings: func(obj *discoveryv1.EndpointSlice) []string {
			if obj.AddressType == discoveryv1.AddressTypeFQDN {
				return []string{"spec.addressType: FQDN endpoints are deprecated"}
			}
			return nil
		},

		IndexedLabels: []string{discoveryv1.LabelServiceName},
		Columns:       endpointSliceColumns(),
	})
}

func defaultEndpointSlice(obj *discoveryv1.EndpointSlice) {
	for i := range obj.Ports {
		registry.OrDefault(&obj.Ports[i].Name, "")
		registry.OrDefault(&obj.Ports[i].Protocol, corev1.ProtocolTCP)
	}
}

// clearTopology implements deprecatedTopology, which the API defines as ignored on write.
func clearTopology(obj *discoveryv1.EndpointSlice) {
	for i := range obj.Endpoints {
		obj.Endpoints[i].DeprecatedTopology = nil
	}
}

func endpointSliceColumns() []registry.Column {
	doc := discoveryv1.EndpointSlice{}.SwaggerDoc()
	return []registry.Column{
		registry.ColumnOf("AddressType", "string", doc["addressType"], func(obj *discoveryv1.EndpointSlice) any { return string(obj.AddressType) }),
		registry.ColumnOf("Ports", "string", doc["ports"], func(obj *discoveryv1.EndpointSlice) any {
			var ports []string
			for _, p := range obj.Ports {
				switch {
				case p.Port != nil && !published.IsPlaceholder(ptr.Deref(p.Name, ""), *p.Port):
					ports = append(ports, strconv.Itoa(int(*p.Port)))
				case p.Name != nil:
					ports = append(ports, *p.Name)
				default:
					ports = append(ports, "*")
				}
			}
			return registry.Shorten(ports, 3, registry.UnsetCell)
		}),
		registry.ColumnOf("Endpoints", "string", doc["endpoints"], func(obj *discoveryv1.EndpointSlice) any {
			var list []string
			for _, e := range obj.Endpoints {
				list = append(list, e.Addresses...)
			}
			return registry.Shorten(list, 3, registry.UnsetCell)
		}),
		registry.Age(),
	}
}
