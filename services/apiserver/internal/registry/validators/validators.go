// Package validators has the field validators that kinds share, with Kubernetes' error messages.
package validators

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/validate/content"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/bounded"
)

// Among returns NotSupported unless value is one of values, even if value is empty.
func Among[T ~string](path *field.Path, value T, values ...T) field.ErrorList {
	if slices.Contains(values, value) {
		return nil
	}
	return field.ErrorList{field.NotSupported(path, value, values)}
}

// LabelSelector checks a selector, which may be nil.
func LabelSelector(selector *metav1.LabelSelector, path *field.Path) field.ErrorList {
	return metav1validation.ValidateLabelSelector(selector, metav1validation.LabelSelectorValidationOptions{}, path)
}

// SelectorSize limits a selector, which may be nil, that is evaluated whenever a pod changes. It is a ratcheted rule.
func SelectorSize(selector *metav1.LabelSelector, path *field.Path) field.ErrorList {
	if err := bounded.CheckLabelSelector(selector); err != nil {
		return field.ErrorList{field.Forbidden(path, err.Error())}
	}
	return nil
}

// APIGroup checks the group of a reference, which may be nil.
func APIGroup(group *string, path *field.Path) field.ErrorList {
	if group == nil {
		return nil
	}
	return Invalid(path, *group, validation.IsDNS1123Subdomain(*group))
}

// RequiredSegment checks a required name that becomes a URL path segment.
func RequiredSegment(path *field.Path, name string) field.ErrorList {
	if name == "" {
		return field.ErrorList{field.Required(path, "")}
	}
	return Invalid(path, name, content.IsPathSegmentName(name))
}

// Present rejects a nil field that defaulting should have set.
func Present[T any](path *field.Path, value *T) field.ErrorList {
	if value == nil {
		return field.ErrorList{field.Required(path, "")}
	}
	return nil
}

// Immutable rejects any change, with the message that StorageClass uses, which omits the value.
func Immutable(name string, value, old any) field.ErrorList {
	if Equal(value, old) {
		return nil
	}
	return field.ErrorList{field.Forbidden(field.NewPath(name), "updates to "+name+" are forbidden.")}
}

// Equal reports whether two values are semantically equal.
func Equal(a, b any) bool { return apiequality.Semantic.DeepEqual(a, b) }

// OneOf checks a required field that must be one of values.
func OneOf[T ~string](path *field.Path, value T, values ...T) field.ErrorList {
	if value == "" {
		return field.ErrorList{field.Required(path, "")}
	}
	return Among(path, value, values...)
}

// Invalid converts validation messages to errors for one field.
func Invalid(path *field.Path, value any, messages []string) field.ErrorList {
	var errs field.ErrorList
	for _, msg := range messages {
		errs = append(errs, field.Invalid(path, value, msg))
	}
	return errs
}

// UniqueLabel checks that a name is a DNS label and is not in seen, and adds it to seen.
func UniqueLabel(name string, seen map[string]bool, path *field.Path) field.ErrorList {
	if name == "" {
		return field.ErrorList{field.Required(path, "")}
	}
	errs := Invalid(path, name, validation.IsDNS1123Label(name))
	if seen[name] {
		errs = append(errs, field.Duplicate(path, name))
	}
	seen[name] = true
	return errs
}

// NoBacksteps rejects a path that contains "..".
func NoBacksteps(p string, path *field.Path) field.ErrorList {
	for part := range strings.SplitSeq(p, "/") {
		if part == ".." {
			return field.ErrorList{field.Invalid(path, p, "must not contain '..'")}
		}
	}
	return nil
}

// NonNegative rejects a negative number. n may be nil.
func NonNegative[N int32 | int64](path *field.Path, n *N) field.ErrorList {
	return apivalidation.ValidateNonnegativeField(int64(ptr.Deref(n, 0)), path)
}

// QualifiedFinalizer rejects a finalizer without a domain, unless Kubernetes defines it.
func QualifiedFinalizer(path *field.Path, name string) field.ErrorList {
	if strings.Contains(name, "/") || name == string(corev1.FinalizerKubernetes) ||
		name == metav1.FinalizerOrphanDependents || name == metav1.FinalizerDeleteDependents {
		return nil
	}
	return field.ErrorList{field.Invalid(path, name, "name is neither a standard finalizer name nor is it fully qualified")}
}

// PathSegmentName is the name rule of the kinds that accept any name that fits into a URL.
func PathSegmentName(name string, prefix bool) []string {
	if prefix {
		return content.IsPathSegmentPrefix(name)
	}
	return content.IsPathSegmentName(name)
}

// SubdomainName requires the name of obj to be a DNS subdomain.
func SubdomainName(obj metav1.Object) field.ErrorList {
	return Invalid(field.NewPath("metadata", "name"), obj.GetName(), validation.IsDNS1123Subdomain(obj.GetName()))
}
