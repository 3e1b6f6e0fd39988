// Package apiregistration defines the APIService kind, which registers aggregated APIs.
package apiregistration

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kube-aggregator/pkg/apis/apiregistration"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"
	"k8s.io/kube-aggregator/pkg/apis/apiregistration/validation"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// APIService defines the APIService kind.
func APIService() *registry.Kind {
	k := registry.Define(apiregistrationv1.SchemeGroupVersion, &apiregistrationv1.APIServiceList{}, registry.Definition[*apiregistrationv1.APIService]{
		Categories: []string{"api-extensions"}, RequireResourceVersion: true,
		Status: true, StatusResetFields: []string{"spec", "metadata"},

		Default: func(obj *apiregistrationv1.APIService) {
			if s := obj.Spec.Service; s != nil {
				apiregistrationv1.SetDefaults_ServiceReference(s)
			}
		},
		PrepareCreate: func(obj *apiregistrationv1.APIService) {
			if obj.Spec.Service == nil {
				SetAvailable(obj, apiregistrationv1.ConditionTrue, "Local", "Local APIServices are always available")
			}
		},
		PrepareStatusUpdate: func(obj, old *apiregistrationv1.APIService) {
			obj.Labels, obj.Annotations, obj.Finalizers, obj.OwnerReferences = old.Labels, old.Annotations, old.Finalizers, old.OwnerReferences
		},

		// The name is derived from the spec, and Validate checks it. It may end in a dot ("v1.").
		ValidateName: func(string, bool) []string { return nil },
		Validate: func(obj *apiregistrationv1.APIService) field.ErrorList {
			return validateInternal(obj, func(now *apiregistration.APIService) field.ErrorList {
				// The remaining metadata was already validated, as for every kind.
				now.ObjectMeta = metav1.ObjectMeta{Name: now.Name}
				return validation.ValidateAPIService(context.Background(), now)
			})
		},
		ValidateStatusUpdate: func(obj, _ *apiregistrationv1.APIService) field.ErrorList {
			return validateInternal(obj, func(now *apiregistration.APIService) field.ErrorList {
				return validation.ValidateAPIServiceStatus(&now.Status, field.NewPath("status"))
			})
		},

		Columns: []registry.Column{
			registry.ColumnOf("Service", "string", "The reference to the service that hosts this API endpoint.", func(obj *apiregistrationv1.APIService) any {
				if s := obj.Spec.Service; s != nil {
					return s.Namespace + "/" + s.Name
				}
				return "Local"
			}),
			registry.ColumnOf("Available", "string", "Whether this service is available.", func(obj *apiregistrationv1.APIService) any {
				c := AvailableOf(obj)
				if c.Status != apiregistrationv1.ConditionTrue && c.Reason != "" {
					return fmt.Sprintf("%s (%s)", c.Status, c.Reason)
				}
				return string(c.Status)
			}),
			registry.Age(),
		},
	})
	k.NeedsController = false // The servers themselves act on it.
	return k
}

// validateInternal converts an object to the internal type and runs Kubernetes' validation on it.
func validateInternal(obj *apiregistrationv1.APIService, validate func(*apiregistration.APIService) field.ErrorList) field.ErrorList {
	var now apiregistration.APIService
	if err := apiregistrationv1.Convert_v1_APIService_To_apiregistration_APIService(obj.DeepCopy(), &now, nil); err != nil {
		return field.ErrorList{field.Invalid(field.NewPath("spec"), nil, fmt.Sprintf("conversion to the internal type failed: %v", err))}
	}
	return validate(&now)
}
