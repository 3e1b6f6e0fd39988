package customresourcedefinition

import (
	"fmt"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
)

// maxInstructions limits the patterns of all schemas of a CRD together.
const maxInstructions = 500_000

// checkLimits bounds the patterns and printer columns. It must precede Kubernetes' validation, which compiles the patterns.
func checkLimits(spec *apiextensions.CustomResourceDefinitionSpec) field.ErrorList {
	// The internal type has at its top what all versions share.
	versions := field.NewPath("spec", "versions")
	errs := checkColumns(spec.AdditionalPrinterColumns, versions.Index(0))
	schemas := []*apiextensions.CustomResourceValidation{spec.Validation}
	for i, v := range spec.Versions {
		errs = append(errs, checkColumns(v.AdditionalPrinterColumns, versions.Index(i))...)
		schemas = append(schemas, v.Schema)
	}
	if err := checkPatterns(schemas); err != nil {
		errs = append(errs, field.Forbidden(versions, err.Error()))
	}
	return errs
}

func checkColumns(columns []apiextensions.CustomResourceColumnDefinition, version *field.Path) field.ErrorList {
	path := version.Child("additionalPrinterColumns")
	if len(columns) > customresource.MaxColumns {
		return field.ErrorList{field.TooMany(path, len(columns), customresource.MaxColumns)}
	}
	for i, column := range columns {
		if _, err := bounded.JSONPath(column.Name, column.JSONPath); bounded.IsLimit(err) {
			return field.ErrorList{field.Forbidden(path.Index(i).Child("jsonPath"), err.Error())}
		}
	}
	return nil
}

func checkPatterns(schemas []*apiextensions.CustomResourceValidation) (exceeded error) {
	total := 0
	exceeds := func(schema *apiextensions.JSONSchemaProps) bool {
		if schema.Pattern == "" {
			return false
		}
		size, err := bounded.Instructions(schema.Pattern)
		total += size
		if bounded.IsLimit(err) {
			exceeded = err
		} else if total > maxInstructions {
			exceeded = fmt.Errorf("the patterns of the schemas exceed the limit of %d instructions; use smaller repetition counts", maxInstructions)
		}
		return exceeded != nil
	}
	for _, schema := range schemas {
		if schema != nil && validation.SchemaHas(schema.OpenAPIV3Schema, exceeds) {
			break
		}
	}
	return exceeded
}
