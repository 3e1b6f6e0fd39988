// Package dra defines the kinds of dynamic resource allocation (resource.k8s.io).
package dra

import (
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"
	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/podspec"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// unlimited is the limit of a list that only the size of an object bounds.
const unlimited = -1

// keepMetadata discards the metadata changes of a status update.
func keepMetadata[T registry.Object](obj, old T) {
	obj.SetLabels(old.GetLabels())
	obj.SetAnnotations(old.GetAnnotations())
	obj.SetFinalizers(old.GetFinalizers())
	obj.SetOwnerReferences(old.GetOwnerReferences())
}

// validateList checks the length of a list, and then each item.
func validateList[T any](list []T, limit int, path *field.Path, validate func(T, *field.Path) field.ErrorList) field.ErrorList {
	if limit != unlimited && len(list) > limit {
		return field.ErrorList{field.TooMany(path, len(list), limit)}
	}
	var errs field.ErrorList
	for i, item := range list {
		errs = append(errs, validate(item, path.Index(i))...)
	}
	return errs
}

// validateSet is validateList for items whose keys must be unique.
func validateSet[T any, K comparable](list []T, limit int, path *field.Path, key func(T) K, validate func(T, *field.Path) field.ErrorList) field.ErrorList {
	seen := map[K]bool{}
	return validateList(list, limit, path, func(item T, path *field.Path) field.ErrorList {
		errs, k := validate(item, path), key(item)
		if seen[k] {
			errs = append(errs, field.Duplicate(path, k))
		}
		seen[k] = true
		return errs
	})
}

func itself(s string) string { return s }

// validateMap checks a map's keys and values, in the order of the keys.
func validateMap[K ~string, V any](m map[K]V, path *field.Path, key func(string, *field.Path) field.ErrorList, value func(V, *field.Path) field.ErrorList) field.ErrorList {
	var errs field.ErrorList
	for _, k := range slices.Sorted(maps.Keys(m)) {
		errs = append(errs, key(string(k), path)...)
		errs = append(errs, value(m[k], path.Key(string(k)))...)
	}
	return errs
}

func validateLength(s string, limit int, path *field.Path) field.ErrorList {
	if len(s) > limit {
		return field.ErrorList{field.TooLong(path, "", limit)}
	}
	return nil
}

func validateLabel(name string, path *field.Path) field.ErrorList {
	return validators.Invalid(path, name, validation.IsDNS1123Label(name))
}

func validateSubdomain(name string, path *field.Path) field.ErrorList {
	return validators.Invalid(path, name, validation.IsDNS1123Subdomain(name))
}

func validateDriver(name string, path *field.Path) field.ErrorList {
	if name == "" {
		return field.ErrorList{field.Required(path, "")}
	}
	return append(validateLength(name, resourcev1.DriverNameMaxLength, path),
		validators.Invalid(path, name, validation.IsDNS1123Subdomain(strings.ToLower(name)))...)
}

func validatePool(name string, path *field.Path) field.ErrorList {
	if name == "" {
		return field.ErrorList{field.Required(path, "")}
	}
	errs := validateLength(name, resourcev1.PoolNameMaxLength, path)
	if len(errs) > 0 {
		return errs
	}
	for part := range strings.SplitSeq(name, "/") {
		errs = append(errs, validateSubdomain(part, path)...)
	}
	return errs
}

// validateQualifiedName checks the name of an attribute or a capacity: a C identifier with an optional domain.
func validateQualifiedName(name string, path *field.Path) field.ErrorList {
	domain, id, qualified := strings.Cut(name, "/")
	var errs field.ErrorList
	switch {
	case !qualified:
		id = name
	case domain == "":
		errs = field.ErrorList{field.Invalid(path, "", "the domain must not be empty")}
	default:
		errs = validateDriver(domain, path)
	}
	if qualified && id == "" {
		return append(errs, field.Invalid(path, "", "the name must not be empty"))
	}
	return slices.Concat(errs, validateLength(id, resourcev1.DeviceMaxIDLength, path), validators.Invalid(path, id, content.IsCIdentifier(id)))
}

// validateObject checks opaque data, which must be a JSON object.
func validateObject(raw []byte, limit int, path *field.Path) field.ErrorList {
	const omitted = "<value omitted>"
	if len(raw) > limit {
		return field.ErrorList{field.TooLong(path, "", limit)}
	}
	var value any
	if err := bounded.UnmarshalJSON(raw, &value); err != nil && len(raw) > 0 {
		return field.ErrorList{field.Invalid(path, omitted, "error parsing data as JSON: "+err.Error())}
	}
	switch value.(type) {
	case map[string]any:
		return nil
	case nil:
		return field.ErrorList{field.Required(path, "")}
	}
	return field.ErrorList{field.Invalid(path, omitted, "must be a valid JSON object")}
}

func validateShareID(id string, path *field.Path) field.ErrorList {
	parsed, err := uuid.Parse(id)
	if err != nil {
		return field.ErrorList{field.Invalid(path, id, "error validating uid: "+err.Error())}
	}
	if parsed.String() != id {
		return field.ErrorList{field.Invalid(path, id, "uid must be in RFC 4122 normalized form, `xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx` with lowercase hexadecimal characters")}
	}
	return nil
}

// validateNodeSelector checks a selector, which may be nil.
func validateNodeSelector(s *corev1.NodeSelector, path *field.Path) field.ErrorList {
	if s == nil {
		return nil
	}
	return append(podspec.ValidateNodeSelector(s, path), podspec.ValidateNodeSelectorValues(s, path)...)
}

// validateBindingConditions checks the condition types that a pod's binding waits for, and those that end the wait.
func validateBindingConditions(success, failure []string, path *field.Path) field.ErrorList {
	successPath, failurePath := path.Child("bindingConditions"), path.Child("bindingFailureConditions")
	errs := validateSet(success, resourcev1.BindingConditionsMaxSize, successPath, itself, metav1validation.ValidateLabelName)
	errs = append(errs, validateSet(failure, resourcev1.BindingFailureConditionsMaxSize, failurePath, itself, func(name string, path *field.Path) field.ErrorList {
		if slices.Contains(success, name) {
			return field.ErrorList{field.Invalid(path, name, "bindingFailureConditions must not overlap with bindingConditions")}
		}
		return metav1validation.ValidateLabelName(name, path)
	})...)
	switch {
	case len(success) == 0 && len(failure) > 0:
		errs = append(errs, field.Invalid(successPath, success, "bindingConditions are required to use bindingFailureConditions"))
	case len(success) > 0 && len(failure) == 0:
		errs = append(errs, field.Invalid(failurePath, failure, "bindingFailureConditions are required to use bindingConditions"))
	}
	return errs
}
