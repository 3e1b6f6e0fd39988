// Package webhook defines MutatingWebhookConfiguration and ValidatingWebhookConfiguration.
package webhook

import (
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// MutatingWebhookConfiguration defines the MutatingWebhookConfiguration kind.
func MutatingWebhookConfiguration() *registry.Kind {
	return registry.Define(admissionregistrationv1.SchemeGroupVersion, &admissionregistrationv1.MutatingWebhookConfigurationList{}, registry.Definition[*admissionregistrationv1.MutatingWebhookConfiguration]{
		Categories: []string{"api-extensions"}, RequireResourceVersion: true,
		SpecChanged: func(obj, old *admissionregistrationv1.MutatingWebhookConfiguration) bool {
			return !validators.Equal(obj.Webhooks, old.Webhooks)
		},

		Default: func(obj *admissionregistrationv1.MutatingWebhookConfiguration) {
			for i := range obj.Webhooks {
				registry.OrDefault(&obj.Webhooks[i].ReinvocationPolicy, admissionregistrationv1.NeverReinvocationPolicy)
				ofMutating(&obj.Webhooks[i]).setDefaults()
			}
		},
		ValidateCreate: func(obj *admissionregistrationv1.MutatingWebhookConfiguration) field.ErrorList {
			return validate(mutating(obj), nil)
		},
		ValidateUpdate: func(obj, old *admissionregistrationv1.MutatingWebhookConfiguration) field.ErrorList {
			return validate(mutating(obj), mutating(old))
		},
		Columns: columns(func(obj *admissionregistrationv1.MutatingWebhookConfiguration) int { return len(obj.Webhooks) }),
	})
}

// ValidatingWebhookConfiguration defines the ValidatingWebhookConfiguration kind.
func ValidatingWebhookConfiguration() *registry.Kind {
	return registry.Define(admissionregistrationv1.SchemeGroupVersion, &admissionregistrationv1.ValidatingWebhookConfigurationList{}, registry.Definition[*admissionregistrationv1.ValidatingWebhookConfiguration]{
		Categories: []string{"api-extensions"}, RequireResourceVersion: true,
		SpecChanged: func(obj, old *admissionregistrationv1.ValidatingWebhookConfiguration) bool {
			return !validators.Equal(obj.Webhooks, old.Webhooks)
		},

		Default: func(obj *admissionregistrationv1.ValidatingWebhookConfiguration) {
			for i := range obj.Webhooks {
				ofValidating(&obj.Webhooks[i]).setDefaults()
			}
		},
		ValidateCreate: func(obj *admissionregistrationv1.ValidatingWebhookConfiguration) field.ErrorList {
			return validate(validating(obj), nil)
		},
		ValidateUpdate: func(obj, old *admissionregistrationv1.ValidatingWebhookConfiguration) field.ErrorList {
			return validate(validating(obj), validating(old))
		},
		Columns: columns(func(obj *admissionregistrationv1.ValidatingWebhookConfiguration) int { return len(obj.Webhooks) }),
	})
}

func columns[T registry.Object](count func(T) int) []registry.Column {
	return []registry.Column{
		registry.ColumnOf("Webhooks", "integer", "Webhooks indicates the number of webhooks registered in this configuration", func(obj T) any {
			return int64(count(obj))
		}),
		registry.Age(),
	}
}
