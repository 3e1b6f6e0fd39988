package node

import (
	"fmt"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry/podspec"
	"github.com/musterhq/muster/services/apiserver/internal/registry/resourcelist"
	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

var nodeSpecFields = supportedfields.Fields(
	"podCIDR", "podCIDRs", "providerID", "unschedulable",
	"taints.key", "taints.value", "taints.effect", "taints.timeAdded",
)

func validateNode(obj *corev1.Node) field.ErrorList {
	spec := field.NewPath("spec")
	errs := supportedfields.Check(obj.Spec, nodeSpecFields, spec)
	errs = append(errs, validateTaints(obj.Spec.Taints, spec.Child("taints"))...)
	for i, cidr := range obj.Spec.PodCIDRs {
		errs = append(errs, validation.IsValidCIDR(spec.Child("podCIDRs").Index(i), cidr)...)
	}
	return append(errs, validateNodeResources(obj)...)
}

// featureName matches names such as MyFeature and MyFeature/mySubFeature.
var featureName = regexp.MustCompile(`^[A-Z][a-zA-Z0-9]*(/[a-zA-Z][a-zA-Z0-9]*)*$`)

func validateDeclaredFeatures(obj *corev1.Node) field.ErrorList {
	var errs field.ErrorList
	list := obj.Status.DeclaredFeatures
	for i, name := range list {
		p := field.NewPath("status", "declaredFeatures").Index(i)
		switch {
		case len(name) > validation.DNS1123SubdomainMaxLength:
			errs = append(errs, field.TooLong(p, name, validation.DNS1123SubdomainMaxLength))
		case !featureName.MatchString(name):
			errs = append(errs, field.Invalid(p, name, fmt.Sprintf("invalid feature name %q: must start with an UpperCamelCase segment, "+
				"with subsequent segments separated by '/' (e.g., MyFeature or MyFeature/mySubFeature), and contain only alphanumeric characters and slashes", name)))
		case i > 0 && name == list[i-1]:
			errs = append(errs, field.Duplicate(p, name))
		case i > 0 && name < list[i-1]:
			errs = append(errs, field.Invalid(p, name, "list must be sorted alphabetically"))
		}
	}
	return errs
}

func validateFamilies(obj *corev1.Node) field.ErrorList {
	cidrs := obj.Spec.PodCIDRs
	if len(cidrs) > 2 || (len(cidrs) == 2 && strings.Contains(cidrs[0], ":") == strings.Contains(cidrs[1], ":")) {
		return field.ErrorList{field.Invalid(field.NewPath("spec", "podCIDRs"), cidrs, "may specify no more than one CIDR for each IP family")}
	}
	return nil
}

func validateNodeResources(obj *corev1.Node) field.ErrorList {
	errs := resourcelist.Validate(obj.Status.Capacity, field.NewPath("status", "capacity"))
	return append(errs, resourcelist.Validate(obj.Status.Allocatable, field.NewPath("status", "allocatable"))...)
}

func validateTaints(taints []corev1.Taint, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	type effectKey struct {
		effect corev1.TaintEffect
		key    string
	}
	seen := map[effectKey]bool{}
	for i, t := range taints {
		p := path.Index(i)
		errs = append(errs, metav1validation.ValidateLabelName(t.Key, p.Child("key"))...)
		for _, msg := range validation.IsValidLabelValue(t.Value) {
			errs = append(errs, field.Invalid(p.Child("value"), t.Value, msg))
		}
		errs = append(errs, podspec.ValidateTaintEffect(t.Effect, false, p.Child("effect"))...)
		k := effectKey{t.Effect, t.Key}
		if seen[k] {
			dup := field.Duplicate(p, t)
			dup.Detail = "taints must be unique by key and effect pair"
			errs = append(errs, dup)
		}
		seen[k] = true
	}
	return errs
}

func validateNodeUpdate(obj, old *corev1.Node) field.ErrorList {
	var errs field.ErrorList
	spec := field.NewPath("spec")
	// A second pod CIDR may be added when the cluster becomes dual-stack.
	now, was := obj.Spec.PodCIDRs, old.Spec.PodCIDRs
	if len(was) > 0 && !validators.Equal(now, was) && (len(was) != 1 || len(now) != 2 || now[0] != was[0]) {
		errs = append(errs, field.Forbidden(spec.Child("podCIDRs"), "node updates may not change podCIDR except from \"\" to valid"))
	}
	if old.Spec.ProviderID != "" && obj.Spec.ProviderID != old.Spec.ProviderID {
		errs = append(errs, field.Forbidden(spec.Child("providerID"), "node updates may not change providerID except from \"\" to valid"))
	}
	return errs
}

func validateNodeStatusUpdate(obj, _ *corev1.Node) field.ErrorList {
	errs := validateNodeResources(obj)
	seen := map[corev1.NodeAddress]bool{}
	for i, a := range obj.Status.Addresses {
		if seen[a] {
			errs = append(errs, field.Duplicate(field.NewPath("status", "addresses").Index(i), a))
		}
		seen[a] = true
	}
	return errs
}
