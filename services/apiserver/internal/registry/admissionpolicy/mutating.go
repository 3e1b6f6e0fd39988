package admissionpolicy

import (
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	plugincel "k8s.io/apiserver/pkg/admission/plugin/cel"
	"k8s.io/apiserver/pkg/admission/plugin/policy/mutating/patch"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/admissionrule"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// MutatingAdmissionPolicy defines the MutatingAdmissionPolicy kind.
func MutatingAdmissionPolicy() *registry.Kind {
	return registry.Define(admissionregistrationv1.SchemeGroupVersion, &admissionregistrationv1.MutatingAdmissionPolicyList{}, registry.Definition[*admissionregistrationv1.MutatingAdmissionPolicy]{
		Categories: []string{"api-extensions"}, Generation: true, RequireResourceVersion: true, Admission: []string{"PolicyParameters"},

		Default: func(obj *admissionregistrationv1.MutatingAdmissionPolicy) {
			registry.OrDefault(&obj.Spec.FailurePolicy, admissionregistrationv1.Fail)
			defaultMatch(obj.Spec.MatchConstraints)
		},
		ValidateCreate: func(obj *admissionregistrationv1.MutatingAdmissionPolicy) field.ErrorList {
			return validateMutating(obj, &admissionregistrationv1.MutatingAdmissionPolicy{})
		},
		ValidateUpdate: validateMutating,

		Columns: []registry.Column{
			registry.ColumnOf("Mutations", "integer", "Mutation indicates the number of mutations rules defined in this configuration", func(obj *admissionregistrationv1.MutatingAdmissionPolicy) any {
				return int64(len(obj.Spec.Mutations))
			}),
			paramKindColumn(func(obj *admissionregistrationv1.MutatingAdmissionPolicy) *admissionregistrationv1.ParamKind {
				return obj.Spec.ParamKind
			}),
			registry.Age(),
		},
	})
}

// MutatingAdmissionPolicyBinding defines the MutatingAdmissionPolicyBinding kind.
func MutatingAdmissionPolicyBinding() *registry.Kind {
	return registry.Define(admissionregistrationv1.SchemeGroupVersion, &admissionregistrationv1.MutatingAdmissionPolicyBindingList{}, registry.Definition[*admissionregistrationv1.MutatingAdmissionPolicyBinding]{
		Categories: []string{"api-extensions"}, Generation: true, RequireResourceVersion: true, Admission: []string{"PolicyParameters"},

		Default: func(obj *admissionregistrationv1.MutatingAdmissionPolicyBinding) {
			defaultMatch(obj.Spec.MatchResources)
		},
		Validate: func(obj *admissionregistrationv1.MutatingAdmissionPolicyBinding) field.ErrorList {
			spec, path := &obj.Spec, field.NewPath("spec")
			errs := validateBinding(spec.PolicyName, spec.ParamRef, spec.MatchResources, path)
			return append(errs, validateMutable(spec.MatchResources, path.Child("matchResources"))...)
		},

		Columns: bindingColumns(
			func(obj *admissionregistrationv1.MutatingAdmissionPolicyBinding) string { return obj.Spec.PolicyName },
			func(obj *admissionregistrationv1.MutatingAdmissionPolicyBinding) *admissionregistrationv1.ParamRef {
				return obj.Spec.ParamRef
			},
		),
	})
}

// validateMutating checks a policy. On create, old is an empty policy.
func validateMutating(obj, old *admissionregistrationv1.MutatingAdmissionPolicy) field.ErrorList {
	spec, path := &obj.Spec, field.NewPath("spec")
	if errs := validateCount(len(spec.Variables)+len(spec.Mutations), len(old.Spec.Variables)+len(old.Spec.Mutations), path); errs != nil {
		return errs
	}
	errs := validateFailurePolicy(spec.FailurePolicy, path.Child("failurePolicy"))
	errs = append(errs, validateParamKind(spec.ParamKind, path.Child("paramKind"))...)
	errs = append(errs, validateConstraints(spec.MatchConstraints, path.Child("matchConstraints"))...)
	errs = append(errs, validateMutable(spec.MatchConstraints, path.Child("matchConstraints"))...)
	known := knownOfMutating(&old.Spec)
	if !validators.Equal(spec.MatchConditions, old.Spec.MatchConditions) || !validators.Equal(spec.ParamKind, old.Spec.ParamKind) {
		errs = append(errs, admissionrule.ValidateConditions(spec.MatchConditions, spec.ParamKind != nil, known, path.Child("matchConditions"))...)
	}
	e, err := newExpressions(known, spec.ParamKind != nil, true)
	if err != nil {
		return append(errs, field.InternalError(path, err))
	}
	errs = append(errs, e.declare(spec.Variables, path.Child("variables"))...)
	if len(spec.Mutations) == 0 {
		errs = append(errs, field.Required(path.Child("mutations"), "mutations must contain at least one item"))
	}
	for i := range spec.Mutations {
		errs = append(errs, validateMutation(&spec.Mutations[i], e, path.Child("mutations").Index(i))...)
	}
	return append(errs, validators.OneOf(path.Child("reinvocationPolicy"), spec.ReinvocationPolicy,
		admissionregistrationv1.IfNeededReinvocationPolicy, admissionregistrationv1.NeverReinvocationPolicy)...)
}

func knownOfMutating(spec *admissionregistrationv1.MutatingAdmissionPolicySpec) admissionrule.Known {
	known := knownOf(spec.MatchConditions, spec.Variables)
	for _, m := range spec.Mutations {
		if m.ApplyConfiguration != nil {
			known[m.ApplyConfiguration.Expression] = true
		}
		if m.JSONPatch != nil {
			known[m.JSONPatch.Expression] = true
		}
	}
	return known
}

// validateMutation checks that only the expression for the patch type is set.
func validateMutation(m *admissionregistrationv1.Mutation, e *expressions, path *field.Path) field.ErrorList {
	errs := validators.OneOf(path.Child("patchType"), m.PatchType, admissionregistrationv1.PatchTypeApplyConfiguration, admissionregistrationv1.PatchTypeJSONPatch)
	if len(errs) > 0 {
		return errs
	}
	var apply, patches string
	if m.ApplyConfiguration != nil {
		apply = m.ApplyConfiguration.Expression
	}
	if m.JSONPatch != nil {
		patches = m.JSONPatch.Expression
	}
	for _, way := range []struct {
		of    admissionregistrationv1.PatchType
		name  string
		given bool
		text  string
		as    func(string) plugincel.ExpressionAccessor
	}{
		{admissionregistrationv1.PatchTypeApplyConfiguration, "applyConfiguration", m.ApplyConfiguration != nil, apply,
			func(text string) plugincel.ExpressionAccessor {
				return &patch.ApplyConfigurationCondition{Expression: text}
			}},
		{admissionregistrationv1.PatchTypeJSONPatch, "jsonPatch", m.JSONPatch != nil, patches,
			func(text string) plugincel.ExpressionAccessor { return &patch.JSONPatchCondition{Expression: text} }},
	} {
		at := path.Child(way.name)
		switch {
		case way.of == m.PatchType && way.given:
			errs = append(errs, e.checkPatch(way.text, way.as, at.Child("expression"))...)
		case way.of == m.PatchType:
			errs = append(errs, field.Required(at, "must be specified when patchType is "+string(m.PatchType)))
		case way.given:
			errs = append(errs, field.Invalid(at, "{"+way.name+"}", "must not be specified when patchType is "+string(m.PatchType)))
		}
	}
	return errs
}
