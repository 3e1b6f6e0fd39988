// Package service defines Service, Endpoints and EndpointSlice, and allocates cluster IPs and node ports.
package service

import (
	corev1 "k8s.io/api/core/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Service defines the Service kind.
func Service(o registry.Options) *registry.Kind {
	allocator := newServiceAllocator(o)
	return registry.Define(corev1.SchemeGroupVersion, &corev1.ServiceList{}, registry.Definition[*corev1.Service]{
		ShortNames: []string{"svc"}, Categories: []string{"all"}, Namespaced: true, Status: true, CreateOnUpdate: true,
		Admission: []string{"NamespaceBoundary", "DashboardPort"},

		Default:       defaultService,
		PrepareCreate: prepareService(allocator.stack),
		PrepareUpdate: updateService(allocator.stack),

		Validate:       validateService(allocator.stack),
		ValidateUpdate: validateServiceUpdate,
		Ratcheted: func(obj *corev1.Service) field.ErrorList {
			return append(dockercompat.ValidateService(obj), dockercompat.ValidateNetworking(obj)...)
		},

		ValidateStatusUpdate: validateServiceStatus,

		Warnings: func(obj *corev1.Service) []string {
			return append(serviceWarnings(obj), dockercompat.NetworkWarnings(obj)...)
		},

		ValidateName: apivalidation.NameIsDNSLabel,

		Claims: allocator.claims, Allocate: allocator.allocate, ClaimTaken: allocator.claimTaken,

		Fields: func(obj *corev1.Service) fields.Set {
			return fields.Set{"spec.clusterIP": obj.Spec.ClusterIP, "spec.type": string(obj.Spec.Type)}
		},
		Columns:      serviceColumns(),
		Subresources: []registry.Subresource{registry.ProxySubresource("ServiceProxyOptions")},
	})
}
