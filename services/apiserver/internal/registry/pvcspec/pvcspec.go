// Package pvcspec defaults and validates the spec of a PersistentVolumeClaim (PVC), including PVC templates
// in StatefulSets and pods.
package pvcspec

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry/resourcelist"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// Default sets the defaults of a PVC spec.
func Default(spec *corev1.PersistentVolumeClaimSpec) {
	if spec.VolumeMode == nil {
		spec.VolumeMode = ptr.To(corev1.PersistentVolumeFilesystem)
	}
	resourcelist.Round(spec.Resources.Limits)
	resourcelist.Round(spec.Resources.Requests)
}

// Validate checks a PVC spec.
func Validate(spec *corev1.PersistentVolumeClaimSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if spec.Selector != nil {
		errs = append(errs, metav1validation.ValidateLabelSelector(spec.Selector, metav1validation.LabelSelectorValidationOptions{}, path.Child("selector"))...)
	}
	errs = append(errs, ValidateAccessModes(spec.AccessModes, "at least 1 access mode is required", path.Child("accessModes"))...)
	size := path.Child("resources").Key(string(corev1.ResourceStorage))
	if q, ok := spec.Resources.Requests[corev1.ResourceStorage]; ok {
		errs = append(errs, ValidatePositive(q, size)...)
	} else {
		errs = append(errs, field.Required(size, ""))
	}
	errs = append(errs, ValidateClassName(ptr.Deref(spec.StorageClassName, ""), path.Child("storageClassName"))...)
	errs = append(errs, ValidateVolumeMode(spec.VolumeMode, path.Child("volumeMode"))...)
	errs = append(errs, validateDataSources(spec, path)...)
	return append(errs, ValidateClassName(ptr.Deref(spec.VolumeAttributesClassName, ""), path.Child("volumeAttributesClassName"))...)
}

// Warnings returns the warnings for a PVC spec.
func Warnings(spec *corev1.PersistentVolumeClaimSpec, path *field.Path) []string {
	q, ok := spec.Resources.Requests[corev1.ResourceStorage]
	if !ok || !resourcelist.Fractional(q) {
		return nil
	}
	return []string{fmt.Sprintf("%s: fractional byte value %q is invalid, must be an integer",
		path.Child("resources", "requests").Key(string(corev1.ResourceStorage)), q.String())}
}

// ValidateAccessModes checks access modes. missing is the message for an empty list.
func ValidateAccessModes(modes []corev1.PersistentVolumeAccessMode, missing string, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(modes) == 0 {
		errs = append(errs, field.Required(path, missing))
	}
	known := []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany, corev1.ReadWriteMany, corev1.ReadWriteOnce, corev1.ReadWriteOncePod}
	alone, others := false, false
	for _, mode := range modes {
		errs = append(errs, validators.Among(path, mode, known...)...)
		alone = alone || mode == corev1.ReadWriteOncePod
		others = others || mode != corev1.ReadWriteOncePod
	}
	if alone && others {
		errs = append(errs, field.Forbidden(path, "may not use ReadWriteOncePod with other access modes"))
	}
	return errs
}

// ValidatePositive checks the size of a volume.
func ValidatePositive(q resource.Quantity, path *field.Path) field.ErrorList {
	if q.Sign() <= 0 {
		return field.ErrorList{field.Invalid(path, q.String(), "must be greater than zero")}
	}
	return nil
}

// ValidateClassName checks an optional class name.
func ValidateClassName(name string, path *field.Path) field.ErrorList {
	if name == "" {
		return nil
	}
	return validators.Invalid(path, name, apivalidation.NameIsDNSSubdomain(name, false))
}

// ValidateVolumeMode checks an optional volume mode.
func ValidateVolumeMode(mode *corev1.PersistentVolumeMode, path *field.Path) field.ErrorList {
	if mode == nil {
		return nil
	}
	return validators.Among(path, *mode, corev1.PersistentVolumeBlock, corev1.PersistentVolumeFilesystem)
}

func validateDataSources(spec *corev1.PersistentVolumeClaimSpec, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	source, ref := spec.DataSource, spec.DataSourceRef
	if source != nil {
		errs = append(errs, validateDataSource(source.APIGroup, source.Kind, source.Name, path.Child("dataSource"))...)
	}
	if ref == nil {
		return errs
	}
	errs = append(errs, validateDataSource(ref.APIGroup, ref.Kind, ref.Name, path.Child("dataSourceRef"))...)
	if namespace := ptr.Deref(ref.Namespace, ""); namespace != "" {
		errs = append(errs, validators.Invalid(path.Child("dataSourceRef", "namespace"), namespace, validation.IsDNS1123Label(namespace))...)
		if source != nil {
			errs = append(errs, field.Invalid(path, path.Child("dataSource").String(), "may not be specified when dataSourceRef.namespace is specified"))
		}
		return errs
	}
	// One field is enough: a stored PVC has both, and a template stays as written.
	if source != nil {
		errs = append(errs, validateSameSource(spec, path)...)
	}
	return errs
}

func validateSameSource(spec *corev1.PersistentVolumeClaimSpec, path *field.Path) field.ErrorList {
	ref := spec.DataSourceRef
	same := corev1.TypedLocalObjectReference{APIGroup: ref.APIGroup, Kind: ref.Kind, Name: ref.Name}
	if validators.Equal(spec.DataSource, &same) {
		return nil
	}
	return field.ErrorList{field.Invalid(path, path.Child("dataSource").String(), "must match dataSourceRef")}
}

func validateDataSource(apiGroup *string, kind, name string, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if name == "" {
		errs = append(errs, field.Required(path.Child("name"), ""))
	}
	if kind == "" {
		errs = append(errs, field.Required(path.Child("kind"), ""))
	}
	group := ptr.Deref(apiGroup, "")
	if group == "" && kind != "PersistentVolumeClaim" {
		errs = append(errs, field.Invalid(path, kind, "must be 'PersistentVolumeClaim' when referencing the default apiGroup"))
	}
	if group != "" {
		errs = append(errs, validators.Invalid(path.Child("apiGroup"), group, validation.IsDNS1123Subdomain(group))...)
	}
	return errs
}
