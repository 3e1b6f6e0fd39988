package storage

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/util/diff"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/resourcelist"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// validatePersistentVolumeClaimUpdate keeps the spec immutable, because quota was checked against it. The
// exceptions are binding a volume, and resizing or modifying a bound PVC.
func validatePersistentVolumeClaimUpdate(obj, old *corev1.PersistentVolumeClaim) field.ErrorList {
	var errs field.ErrorList
	spec := field.NewPath("spec")
	rest, before := obj.Spec.DeepCopy(), old.Spec.DeepCopy()
	registry.OrValue(&before.VolumeName, rest.VolumeName)
	annotation, was := obj.Annotations[corev1.BetaStorageClassAnnotation], old.Annotations[corev1.BetaStorageClassAnnotation]
	switch class := ptr.Deref(rest.StorageClassName, ""); {
	case was != "" && annotation == "" && before.StorageClassName == nil && class == was:
		rest.StorageClassName = nil // The annotation became the field.
	case was == annotation:
		if was == "" && before.StorageClassName == nil && class != "" {
			before.StorageClassName = rest.StorageClassName // The cluster has a default now.
		}
	default:
		errs = append(errs, field.Invalid(field.NewPath("metadata", "annotations", corev1.BetaStorageClassAnnotation), annotation, apivalidation.FieldImmutableErrorMsg))
	}
	if obj.Status.Phase == corev1.ClaimBound {
		if rest.Resources.Requests != nil {
			rest.Resources.Requests[corev1.ResourceStorage] = before.Resources.Requests[corev1.ResourceStorage]
		}
		rest.VolumeAttributesClassName = before.VolumeAttributesClassName
	}
	if !validators.Equal(rest, before) {
		errs = append(errs, field.Forbidden(spec, fmt.Sprintf(
			"spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims\n%v", diff.Diff(before, rest))))
	}
	size, sizeBefore := obj.Spec.Resources.Requests[corev1.ResourceStorage], old.Spec.Resources.Requests[corev1.ResourceStorage]
	if size.Cmp(sizeBefore) < 0 && size.Cmp(old.Status.Capacity[corev1.ResourceStorage]) <= 0 {
		errs = append(errs, field.Forbidden(spec.Child("resources", "requests", "storage"), "field can not be less than status.capacity"))
	}
	errs = append(errs, apivalidation.ValidateImmutableField(obj.Spec.VolumeMode, old.Spec.VolumeMode, field.NewPath("volumeMode"))...)
	// A class can be removed until the driver has applied one.
	class := obj.Spec.VolumeAttributesClassName
	if old.Status.CurrentVolumeAttributesClassName != nil && ptr.Deref(class, "") == "" && !ptr.Equal(class, old.Spec.VolumeAttributesClassName) {
		value := "empty string"
		if class == nil {
			value = "nil"
		}
		errs = append(errs, field.Forbidden(spec.Child("volumeAttributesClassName"), "update to "+value+" is forbidden when status.currentVolumeAttributesClassName is not nil"))
	}
	return errs
}

func validatePersistentVolumeClaimStatus(obj, old *corev1.PersistentVolumeClaim) field.ErrorList {
	path := field.NewPath("status")
	var errs field.ErrorList
	if len(old.Spec.AccessModes) == 0 {
		errs = append(errs, field.Required(field.NewPath("Spec", "accessModes"), ""))
	}
	errs = append(errs, resourcelist.ValidateBasic(obj.Status.Capacity, path.Child("capacity"))...)
	errs = append(errs, resourcelist.ValidateBasic(obj.Status.AllocatedResources, path.Child("allocatedResources"))...)
	seen := map[corev1.PersistentVolumeClaimConditionType]bool{}
	for i, c := range obj.Status.Conditions {
		if seen[c.Type] {
			errs = append(errs, field.Duplicate(path.Child("conditions").Index(i).Child("type"), c.Type))
		}
		seen[c.Type] = true
	}
	return errs
}

// validateAllocatedResources checks the status of a resize: of Kubernetes' own resources, only
// storage can be resized.
func validateAllocatedResources(obj *corev1.PersistentVolumeClaim) field.ErrorList {
	var errs field.ErrorList
	validateName := func(name corev1.ResourceName, path *field.Path) {
		errs = append(errs, validators.Invalid(path, name, content.IsLabelKey(string(name)))...)
		if resourcelist.Native(name) {
			errs = append(errs, validators.Among(path, name, corev1.ResourceStorage)...)
		}
	}
	s := &obj.Status
	for _, name := range slices.Sorted(maps.Keys(s.AllocatedResources)) {
		validateName(name, field.NewPath("status", "allocatedResources"))
	}
	for _, name := range slices.Sorted(maps.Keys(s.AllocatedResourceStatuses)) {
		path := field.NewPath("status", "allocatedResourceStatuses")
		validateName(name, path)
		errs = append(errs, validators.Among(path, s.AllocatedResourceStatuses[name],
			corev1.PersistentVolumeClaimControllerResizeInProgress, corev1.PersistentVolumeClaimControllerResizeInfeasible,
			corev1.PersistentVolumeClaimNodeResizeInProgress, corev1.PersistentVolumeClaimNodeResizeInfeasible, corev1.PersistentVolumeClaimNodeResizePending)...)
	}
	return errs
}
