package customresource

import (
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kube-openapi/pkg/validation/spec"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
	"k8s.io/kube-openapi/pkg/validation/validate"
)

// maxErrors is the number of schema errors at which validation gives up. The validator compares each error
// with all earlier ones.
const maxErrors = 1000

// excessErrors returns the first errors of an object that has more than maxErrors, and otherwise nil. It also returns
// nil if before, the stored object, has as many, because unchanged errors must not block an update.
func (c *checks) excessErrors(content, before map[string]any) field.ErrorList {
	if countValues(content) <= maxErrors {
		return nil
	}
	errs := validation.ValidateCustomResource(nil, content, &limitedValidator{schema: c.schema})
	if len(errs) <= maxErrors || (before != nil && c.excessErrors(before, nil) != nil) {
		return nil
	}
	return errs
}

func countValues(value any) int {
	count := 1
	switch value := value.(type) {
	case map[string]any:
		for _, v := range value {
			count += countValues(v)
		}
	case []any:
		for _, v := range value {
			count += countValues(v)
		}
	}
	return count
}

// limitedValidator is a schema validator that skips the remaining values after maxErrors errors.
type limitedValidator struct {
	schema *spec.Schema
	errors int
}

// Validate implements validation.SchemaCreateValidator.
func (s *limitedValidator) Validate(value any, _ ...validation.ValidationOption) *validate.Result {
	return s.validator(s.schema, nil, "", strfmt.Default).Validate(value)
}

func (s *limitedValidator) validator(schema *spec.Schema, root any, path string, formats strfmt.Registry) validate.ValueValidator {
	return countingValidator{validate.NewSchemaValidator(schema, root, path, formats, func(o *validate.SchemaValidatorOptions) {
		o.NewValidatorForField = func(_ string, schema *spec.Schema, root any, path string, formats strfmt.Registry, _ ...validate.Option) validate.ValueValidator {
			return s.validator(schema, root, path, formats)
		}
		o.NewValidatorForIndex = func(_ int, schema *spec.Schema, root any, path string, formats strfmt.Registry, _ ...validate.Option) validate.ValueValidator {
			return s.validator(schema, root, path, formats)
		}
	}), s}
}

// countingValidator validates one value, and adds its errors to the total.
type countingValidator struct {
	validate.ValueValidator
	total *limitedValidator
}

// Validate implements validate.ValueValidator.
func (c countingValidator) Validate(value any) *validate.Result {
	before := c.total.errors
	if before > maxErrors {
		return new(validate.Result)
	}
	result := c.ValueValidator.Validate(value)
	c.total.errors = before + len(result.Errors) // The result includes the errors of nested values.
	return result
}
