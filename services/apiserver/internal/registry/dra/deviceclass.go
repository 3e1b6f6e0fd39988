package dra

import (
	"errors"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	apiservercel "k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/environment"
	dracel "k8s.io/dynamic-resource-allocation/cel"

	"github.com/musterhq/muster/internal/bounded/celenv"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/resourcelist"
	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// DeviceClass defines the DeviceClass kind.
func DeviceClass() *registry.Kind {
	type class = *resourcev1.DeviceClass
	path := field.NewPath("spec")
	return registry.Define(resourcev1.SchemeGroupVersion, &resourcev1.DeviceClassList{}, registry.Definition[class]{
		Generation: true,

		Validate:       func(obj class) field.ErrorList { return validateClass(&obj.Spec, path) },
		ValidateCreate: func(obj class) field.ErrorList { return validateSelectors(obj.Spec.Selectors, path) },
		ValidateUpdate: func(obj, old class) field.ErrorList {
			if validators.Equal(obj.Spec.Selectors, old.Spec.Selectors) {
				return nil // Stored expressions stay valid, even if a later version would reject them.
			}
			return validateSelectors(obj.Spec.Selectors, path)
		},
	})
}

func validateClass(spec *resourcev1.DeviceClassSpec, path *field.Path) field.ErrorList {
	errs := supportedfields.Check(spec, classFields, path)
	errs = append(errs, validateList(spec.Config, resourcev1.DeviceConfigMaxSize, path.Child("config"), func(c resourcev1.DeviceClassConfiguration, path *field.Path) field.ErrorList {
		return validateConfiguration(c.DeviceConfiguration, path)
	})...)
	if name := spec.ExtendedResourceName; name != nil && !resourcelist.Extended(corev1.ResourceName(*name)) {
		errs = append(errs, field.Invalid(path.Child("extendedResourceName"), *name, "must be a valid extended resource name"))
	}
	return errs
}

func validateConfiguration(c resourcev1.DeviceConfiguration, path *field.Path) field.ErrorList {
	path = path.Child("opaque")
	if c.Opaque == nil {
		return field.ErrorList{field.Required(path, "")}
	}
	return append(validateDriver(c.Opaque.Driver, path.Child("driver")),
		validateObject(c.Opaque.Parameters.Raw, resourcev1.OpaqueParametersMaxLength, path.Child("parameters"))...)
}

// validateSelectors compiles the selectors of the class or request at path.
func validateSelectors(list []resourcev1.DeviceSelector, path *field.Path) field.ErrorList {
	return validateList(list, resourcev1.DeviceSelectorsMaxSize, path.Child("selectors"), func(s resourcev1.DeviceSelector, path *field.Path) field.ErrorList {
		if s.CEL == nil {
			return field.ErrorList{field.Required(path.Child("cel"), "")}
		}
		return validateExpression(s.CEL.Expression, path.Child("cel", "expression"))
	})
}

func validateExpression(expression string, path *field.Path) field.ErrorList {
	if errs := validateLength(expression, resourcev1.CELSelectorExpressionMaxLength, path); errs != nil {
		return errs
	}
	celenv.Install()
	// The library caches one compiler per process, so these features must equal the scheduler's.
	compiler := dracel.GetCompiler(dracel.Features{EnableConsumableCapacity: true})
	switch result := compiler.CompileCELExpression(expression, dracel.Options{EnvType: new(environment.NewExpressions)}); {
	case result.Error != nil && result.Error.Type == apiservercel.ErrorTypeInvalid:
		return field.ErrorList{field.Invalid(path, expression, result.Error.Detail)}
	case result.Error != nil:
		return field.ErrorList{field.InternalError(path, errors.New(result.Error.Detail))}
	case result.MaxCost > resourcev1.CELSelectorExpressionMaxCost:
		return field.ErrorList{field.Forbidden(path, "too complex, exceeds cost limit")}
	}
	return nil
}
