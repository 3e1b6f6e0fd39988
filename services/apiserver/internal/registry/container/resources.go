package container

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation/field"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/services/apiserver/internal/registry/resourcelist"
)

// ValidateResources checks a container's requests and limits.
func ValidateResources(r *corev1.ResourceRequirements, path *field.Path) field.ErrorList {
	return validateResources(r, resourcelist.ValidateContainerName, path)
}

// ValidatePodResources checks pod-level requests and limits.
func ValidatePodResources(r *corev1.ResourceRequirements, path *field.Path) field.ErrorList {
	return validateResources(r, validatePodResourceName, path)
}

func validateResources(r *corev1.ResourceRequirements, validName func(corev1.ResourceName, *field.Path) field.ErrorList, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	for _, name := range slices.Sorted(maps.Keys(r.Limits)) {
		p := path.Child("limits").Key(string(name))
		errs = append(errs, validName(name, p)...)
		errs = append(errs, validateAmount(name, r.Limits[name], p)...)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Requests)) {
		p := path.Child("requests").Key(string(name))
		request := r.Requests[name]
		errs = append(errs, validName(name, p)...)
		errs = append(errs, validateAmount(name, request, p)...)
		limit, limited := r.Limits[name]
		switch {
		case limited && nonOvercommittable(name) && request.Cmp(limit) != 0:
			errs = append(errs, field.Invalid(path.Child("requests"), request.String(), fmt.Sprintf("must be equal to %s limit of %s", name, limit.String())))
		case limited && request.Cmp(limit) > 0:
			errs = append(errs, field.Invalid(path.Child("requests"), request.String(),
				fmt.Sprintf("must be less than or equal to %s limit of %s", name, limit.String())))
		case !limited && nonOvercommittable(name):
			errs = append(errs, field.Required(path.Child("limits"), "Limit must be set for non overcommitable resources"))
		}
	}
	if (hasHugePages(r.Limits) || hasHugePages(r.Requests)) && r.Limits.Cpu().IsZero() && r.Limits.Memory().IsZero() &&
		r.Requests.Cpu().IsZero() && r.Requests.Memory().IsZero() {
		errs = append(errs, field.Forbidden(path, "HugePages require cpu or memory"))
	}
	return errs
}

// nonOvercommittable reports whether a resource's request must equal its limit.
func nonOvercommittable(name corev1.ResourceName) bool {
	return resourcelist.Extended(name) || resourcelist.HugePages(name)
}

func hasHugePages(list corev1.ResourceList) bool {
	for name := range list {
		if resourcelist.HugePages(name) {
			return true
		}
	}
	return false
}

func validateAmount(name corev1.ResourceName, amount resource.Quantity, path *field.Path) field.ErrorList {
	errs := resourcelist.ValidateQuantity(amount, path)
	if resourcelist.Extended(name) && amount.MilliValue()%1000 != 0 {
		errs = append(errs, field.Invalid(path, amount.String(), "must be an integer"))
	}
	if resourcelist.HugePages(name) {
		errs = append(errs, validatePages(name, amount, path)...)
	}
	return errs
}

func validatePodResourceName(name corev1.ResourceName, path *field.Path) field.ErrorList {
	if errs := resourcelist.ValidateContainerName(name, path); len(errs) > 0 || resourcehelper.IsSupportedPodLevelResource(name) {
		return errs
	}
	return field.ErrorList{field.NotSupported(path, name, []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceHugePagesPrefix, corev1.ResourceMemory})}
}

func validatePages(name corev1.ResourceName, amount resource.Quantity, path *field.Path) field.ErrorList {
	size, err := bounded.Quantity(strings.TrimPrefix(string(name), corev1.ResourceHugePagesPrefix))
	if bounded.IsLimit(err) {
		return field.ErrorList{field.Invalid(path, name, err.Error())}
	}
	if err == nil && size.Value() > 0 && size.MilliValue()%1000 == 0 && amount.Value()%size.Value() == 0 {
		return nil
	}
	return field.ErrorList{field.Invalid(path, amount.String(), fmt.Sprintf("%s is not positive integer multiple of %s", amount.String(), name))}
}
