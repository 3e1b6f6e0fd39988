// Package flowcontrol defines FlowSchema and PriorityLevelConfiguration, the kinds of API Priority and
// Fairness. Aggregated API servers also read them, and are not ready until they can.
package flowcontrol

import (
	"fmt"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/apis/flowcontrol/bootstrap"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

const defaultPrecedence = 1000

// FlowSchema defines the FlowSchema kind.
func FlowSchema() *registry.Kind {
	return registry.Define(flowcontrolv1.SchemeGroupVersion, &flowcontrolv1.FlowSchemaList{}, registry.Definition[*flowcontrolv1.FlowSchema]{
		Status: true, Generation: true,
		Default:  func(obj *flowcontrolv1.FlowSchema) { registry.OrValue(&obj.Spec.MatchingPrecedence, defaultPrecedence) },
		Validate: validateSchema,
		ValidateStatusUpdate: func(obj, _ *flowcontrolv1.FlowSchema) field.ErrorList {
			return validateConditions(obj.Status.Conditions, func(c flowcontrolv1.FlowSchemaCondition) string { return string(c.Type) })
		},
		Columns: []registry.Column{
			registry.ColumnOf("PriorityLevel", "string", flowcontrolv1.PriorityLevelConfigurationReference{}.SwaggerDoc()["name"], func(obj *flowcontrolv1.FlowSchema) any {
				return obj.Spec.PriorityLevelConfiguration.Name
			}),
			registry.ColumnOf("MatchingPrecedence", "string", flowcontrolv1.FlowSchemaSpec{}.SwaggerDoc()["matchingPrecedence"], func(obj *flowcontrolv1.FlowSchema) any {
				return int64(obj.Spec.MatchingPrecedence)
			}),
			registry.ColumnOf("DistinguisherMethod", "string", flowcontrolv1.FlowSchemaSpec{}.SwaggerDoc()["distinguisherMethod"], func(obj *flowcontrolv1.FlowSchema) any {
				if m := obj.Spec.DistinguisherMethod; m != nil {
					return string(m.Type)
				}
				return registry.NoneCell
			}),
			registry.Age(),
			registry.ColumnOf("MissingPL", "string", "references a broken or non-existent PriorityLevelConfiguration", func(obj *flowcontrolv1.FlowSchema) any {
				for _, c := range obj.Status.Conditions {
					if c.Type == flowcontrolv1.FlowSchemaConditionDangling {
						return string(c.Status)
					}
				}
				return "?"
			}),
		},
	})
}

func validateSchema(obj *flowcontrolv1.FlowSchema) field.ErrorList {
	path, spec := field.NewPath("spec"), &obj.Spec
	var errs field.ErrorList
	precedence := path.Child("matchingPrecedence")
	switch p := spec.MatchingPrecedence; {
	case p <= 0:
		errs = append(errs, field.Invalid(precedence, p, "must be a positive value"))
	case p > flowcontrolv1.FlowSchemaMaxMatchingPrecedence:
		errs = append(errs, field.Invalid(precedence, p, fmt.Sprintf("must not be greater than %v", flowcontrolv1.FlowSchemaMaxMatchingPrecedence)))
	case p == 1 && obj.Name != bootstrap.MandatoryFlowSchemaExempt.Name:
		errs = append(errs, field.Invalid(precedence, p, "only the schema named 'exempt' may have matchingPrecedence 1"))
	}
	if m := spec.DistinguisherMethod; m != nil {
		errs = append(errs, validators.Among(path.Child("distinguisherMethod", "type"), m.Type, flowcontrolv1.FlowDistinguisherMethodByNamespaceType, flowcontrolv1.FlowDistinguisherMethodByUserType)...)
	}
	level := path.Child("priorityLevelConfiguration", "name")
	if name := spec.PriorityLevelConfiguration.Name; name == "" {
		errs = append(errs, field.Required(level, "must reference a priority level"))
	} else {
		errs = append(errs, validators.Invalid(level, name, apivalidation.NameIsDNSSubdomain(name, false))...)
	}
	for i := range spec.Rules {
		errs = append(errs, validateRules(&spec.Rules[i], path.Child("rules").Index(i))...)
	}
	for _, fixed := range bootstrap.MandatoryFlowSchemas {
		if fixed.Name == obj.Name && !validators.Equal(fixed.Spec, *spec) {
			errs = append(errs, field.Invalid(path, "<value omitted>", fmt.Sprintf("spec of '%s' must equal the fixed value", obj.Name)))
		}
	}
	return errs
}

// validateConditions requires each condition type to be unique.
func validateConditions[C any](conditions []C, typeOf func(C) string) field.ErrorList {
	var errs field.ErrorList
	seen := map[string]bool{}
	for i, c := range conditions {
		path, t := field.NewPath("status", "conditions").Index(i).Child("type"), typeOf(c)
		if seen[t] {
			errs = append(errs, field.Duplicate(path, t))
		}
		if t == "" {
			errs = append(errs, field.Required(path, ""))
		}
		seen[t] = true
	}
	return errs
}
