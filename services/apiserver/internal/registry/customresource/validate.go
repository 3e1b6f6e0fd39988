package customresource

import (
	"context"

	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel/model"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/listtype"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/objectmeta"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"k8s.io/apiserver/pkg/cel/common"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// validate checks an object against the schema. old is nil on create. Existing violations in unchanged fields
// are allowed (ratcheting).
func (v *version) validate(obj, old registry.Object) field.ErrorList {
	checks, err := v.checks()
	if err != nil {
		return field.ErrorList{field.InternalError(nil, err)}
	}
	content, err := obj.(*Object).Content()
	if err != nil {
		return field.ErrorList{field.InternalError(nil, err)}
	}
	if old == nil {
		if errs := v.validateDefaultsSize(content, nil); errs != nil {
			return errs
		}
		if v.status { // The status is a default, which the client cannot control.
			delete(content, "status")
		}
		if errs := checks.excessErrors(content, nil); errs != nil {
			return errs
		}
		errs := validation.ValidateCustomResource(nil, content, checks.values)
		errs = append(errs, v.validateScale(content, true)...)
		errs = append(errs, objectmeta.Validate(context.Background(), nil, content, v.schema(), false)...)
		errs = append(errs, listtype.ValidateListSetsAndMaps(nil, v.schema(), content)...)
		return append(errs, v.validateRules(checks.rules, errs, content, nil)...)
	}
	before, err := old.(*Object).Content()
	if err != nil {
		return field.ErrorList{field.InternalError(nil, err)}
	}
	if errs := v.validateDefaultsSize(content, before); errs != nil {
		return errs
	}
	if errs := checks.excessErrors(content, before); errs != nil {
		return errs
	}
	related := common.NewCorrelatedObject(content, before, &model.Structural{Structural: v.schema()})
	errs := validation.ValidateCustomResourceUpdate(nil, content, before, checks.values, validation.WithRatcheting(related))
	errs = append(errs, v.validateScale(content, true)...)
	errs = append(errs, objectmeta.Validate(context.Background(), nil, content, v.schema(), false)...)
	if len(listtype.ValidateListSetsAndMaps(nil, v.schema(), before)) == 0 {
		errs = append(errs, listtype.ValidateListSetsAndMaps(nil, v.schema(), content)...)
	}
	return append(errs, v.validateRules(checks.rules, errs, content, before, cel.WithRatcheting(related))...)
}

// validateStatus checks a status update. Violations elsewhere in the object do not block it.
func (v *version) validateStatus(obj, old registry.Object) field.ErrorList {
	checks, err := v.checks()
	if err != nil {
		return field.ErrorList{field.InternalError(nil, err)}
	}
	content, err := obj.(*Object).Content()
	if err != nil {
		return field.ErrorList{field.InternalError(nil, err)}
	}
	before, err := old.(*Object).Content()
	if err != nil {
		return field.ErrorList{field.InternalError(nil, err)}
	}
	if errs := v.validateDefaultsSize(content, before); errs != nil {
		return errs
	}
	if errs := checks.excessErrors(content, before); errs != nil {
		return errs
	}
	related := common.NewCorrelatedObject(content, before, &model.Structural{Structural: v.schema()})
	var errs field.ErrorList
	if status, ok := content["status"]; ok && checks.status != nil {
		errs = validation.ValidateCustomResourceUpdate(field.NewPath("status"), status, before["status"], checks.status, validation.WithRatcheting(related.Key("status")))
	}
	errs = append(errs, v.validateScale(content, false)...)
	if len(listtype.ValidateListSetsAndMaps(nil, v.schema(), before)) == 0 {
		errs = append(errs, listtype.ValidateListSetsAndMaps(nil, v.schema(), content)...)
	}
	return append(errs, v.validateRules(checks.rules, errs, content, before, cel.WithRatcheting(related))...)
}

// blocking are the error types that prevent the evaluation of CEL rules.
var blocking = map[field.ErrorType]bool{
	field.ErrorTypeNotSupported: true, field.ErrorTypeRequired: true, field.ErrorTypeTooLong: true,
	field.ErrorTypeTooMany: true, field.ErrorTypeTypeInvalid: true,
}

// validateRules evaluates the CEL validation rules.
func (v *version) validateRules(rules *cel.Validator, known field.ErrorList, content, before map[string]any, options ...cel.Option) field.ErrorList {
	if rules == nil {
		return nil
	}
	for _, err := range known {
		if blocking[err.Type] {
			return field.ErrorList{field.Invalid(nil, nil, "some validation rules were not checked because the object was invalid; correct the existing errors to complete validation")}
		}
	}
	var old any
	if before != nil {
		old = before
	}
	errs, _ := rules.Validate(context.Background(), nil, v.schema(), content, old, celconfig.RuntimeCELCostBudget, options...)
	return errs
}
