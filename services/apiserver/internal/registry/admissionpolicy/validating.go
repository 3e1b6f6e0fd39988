// Package admissionpolicy defines the validating and mutating CEL admission policies and their bindings.
package admissionpolicy

import (
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// ValidatingAdmissionPolicy defines the ValidatingAdmissionPolicy kind.
func ValidatingAdmissionPolicy() *registry.Kind {
	return registry.Define(admissionregistrationv1.SchemeGroupVersion, &admissionregistrationv1.ValidatingAdmissionPolicyList{}, registry.Definition[*admissionregistrationv1.ValidatingAdmissionPolicy]{
		Categories: []string{"api-extensions"}, Status: true, StatusResetFields: []string{"metadata", "spec"}, Generation: true, RequireResourceVersion: true, Admission: []string{"PolicyParameters"},

		Default: func(obj *admissionregistrationv1.ValidatingAdmissionPolicy) {
			registry.OrDefault(&obj.Spec.FailurePolicy, admissionregistrationv1.Fail)
			defaultMatch(obj.Spec.MatchConstraints)
		},
		PrepareStatusUpdate: func(obj, old *admissionregistrationv1.ValidatingAdmissionPolicy) {
			metav1.ResetObjectMetaForStatus(obj, old)
		},

		ValidateCreate: func(obj *admissionregistrationv1.ValidatingAdmissionPolicy) field.ErrorList {
			return validateValidating(obj, &admissionregistrationv1.ValidatingAdmissionPolicy{})
		},
		ValidateUpdate: validateValidating,
		ValidateStatusUpdate: func(obj, _ *admissionregistrationv1.ValidatingAdmissionPolicy) field.ErrorList {
			return validateStatus(&obj.Status, field.NewPath("status"))
		},

		Columns: []registry.Column{
			registry.ColumnOf("Validations", "integer", "Validations indicates the number of validation rules defined in this configuration", func(obj *admissionregistrationv1.ValidatingAdmissionPolicy) any {
				return int64(len(obj.Spec.Validations))
			}),
			paramKindColumn(func(obj *admissionregistrationv1.ValidatingAdmissionPolicy) *admissionregistrationv1.ParamKind {
				return obj.Spec.ParamKind
			}),
			registry.Age(),
		},
	})
}

// ValidatingAdmissionPolicyBinding defines the ValidatingAdmissionPolicyBinding kind.
func ValidatingAdmissionPolicyBinding() *registry.Kind {
	return registry.Define(admissionregistrationv1.SchemeGroupVersion, &admissionregistrationv1.ValidatingAdmissionPolicyBindingList{}, registry.Definition[*admissionregistrationv1.ValidatingAdmissionPolicyBinding]{
		Categories: []string{"api-extensions"}, Generation: true, RequireResourceVersion: true, Admission: []string{"PolicyParameters"},

		Default: func(obj *admissionregistrationv1.ValidatingAdmissionPolicyBinding) {
			defaultMatch(obj.Spec.MatchResources)
		},
		Validate: func(obj *admissionregistrationv1.ValidatingAdmissionPolicyBinding) field.ErrorList {
			spec, path := &obj.Spec, field.NewPath("spec")
			errs := validateBinding(spec.PolicyName, spec.ParamRef, spec.MatchResources, path)
			return append(errs, validateActions(spec.ValidationActions, path.Child("validationActions"))...)
		},

		Columns: bindingColumns(
			func(obj *admissionregistrationv1.ValidatingAdmissionPolicyBinding) string { return obj.Spec.PolicyName },
			func(obj *admissionregistrationv1.ValidatingAdmissionPolicyBinding) *admissionregistrationv1.ParamRef {
				return obj.Spec.ParamRef
			},
		),
	})
}
