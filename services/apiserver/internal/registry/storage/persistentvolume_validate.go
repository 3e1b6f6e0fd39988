package storage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/util/diff"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry/podspec"
	"github.com/musterhq/muster/services/apiserver/internal/registry/pvcspec"
	"github.com/musterhq/muster/services/apiserver/internal/registry/resourcelist"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
	"github.com/musterhq/muster/services/apiserver/internal/registry/volume"
)

func validatePersistentVolume(obj *corev1.PersistentVolume) field.ErrorList {
	path, spec := field.NewPath("spec"), &obj.Spec
	errs := pvcspec.ValidateAccessModes(spec.AccessModes, "", path.Child("accessModes"))
	errs = append(errs, validateVolumeCapacity(spec.Capacity, path.Child("capacity"))...)
	if policy := spec.PersistentVolumeReclaimPolicy; policy != "" {
		errs = append(errs, validators.Among(path.Child("persistentVolumeReclaimPolicy"), policy,
			corev1.PersistentVolumeReclaimDelete, corev1.PersistentVolumeReclaimRecycle, corev1.PersistentVolumeReclaimRetain)...)
	}
	hasAffinity, affinityErrs := validateNodeAffinity(spec.NodeAffinity, path.Child("nodeAffinity"))
	errs = append(errs, affinityErrs...)
	errs = append(errs, volume.ValidatePersistent(&spec.PersistentVolumeSource, path)...)
	if spec.ISCSI != nil && spec.ISCSI.InitiatorName != nil && len(obj.Name+":"+spec.ISCSI.TargetPortal) > 64 {
		errs = append(errs, field.Invalid(path.Child("iscsi", "targetportal"), spec.ISCSI.TargetPortal,
			"Total length of <volume name>:<iscsi.targetPortal> must be under 64 characters if iscsi.initiatorName is specified."))
	}
	if spec.Local != nil && !hasAffinity {
		errs = append(errs, field.Required(field.NewPath("metadata", "annotations"), "Local volume requires node affinity"))
	}
	if spec.HostPath != nil && clean(spec.HostPath.Path) == "/" && spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRecycle {
		errs = append(errs, field.Forbidden(path.Child("persistentVolumeReclaimPolicy"), "may not be 'recycle' for a hostPath mount of '/'"))
	}
	errs = append(errs, pvcspec.ValidateClassName(spec.StorageClassName, path.Child("storageClassName"))...)
	errs = append(errs, pvcspec.ValidateVolumeMode(spec.VolumeMode, path.Child("volumeMode"))...)
	if class := spec.VolumeAttributesClassName; class != nil {
		p := path.Child("volumeAttributesClassName")
		if *class == "" {
			errs = append(errs, field.Required(p, "an empty string is disallowed"))
		}
		errs = append(errs, pvcspec.ValidateClassName(*class, p)...)
		if spec.CSI == nil {
			errs = append(errs, field.Required(path.Child("csi"), "has to be specified when using volumeAttributesClassName"))
		}
	}
	return append(errs, validateLocal(obj)...)
}

func validatePersistentVolumeRatcheted(obj *corev1.PersistentVolume) field.ErrorList {
	path := field.NewPath("spec")
	errs := volume.ValidatePersistentRatcheted(&obj.Spec.PersistentVolumeSource, path)
	if a := obj.Spec.NodeAffinity; a != nil {
		errs = append(errs, podspec.ValidateNodeSelectorValues(a.Required, path.Child("nodeAffinity", "required"))...)
	}
	return errs
}

func clean(p string) string { return "/" + strings.Trim(p, "/.") }

func validateVolumeCapacity(capacity corev1.ResourceList, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(capacity) == 0 {
		errs = append(errs, field.Required(path, ""))
	}
	if _, ok := capacity[corev1.ResourceStorage]; !ok || len(capacity) > 1 {
		errs = append(errs, field.NotSupported(path, capacity, []corev1.ResourceName{corev1.ResourceStorage}))
	}
	for _, name := range slices.Sorted(maps.Keys(capacity)) {
		p := path.Key(string(name))
		errs = append(errs, resourcelist.ValidateBasic(corev1.ResourceList{name: capacity[name]}, path)...)
		errs = append(errs, pvcspec.ValidatePositive(capacity[name], p)...)
	}
	return errs
}

// validateNodeAffinity also reports whether the volume has a required node affinity.
func validateNodeAffinity(a *corev1.VolumeNodeAffinity, path *field.Path) (bool, field.ErrorList) {
	if a == nil {
		return false, nil
	}
	if a.Required == nil {
		return false, field.ErrorList{field.Required(path.Child("required"), "must specify required node constraints")}
	}
	return true, podspec.ValidateNodeSelector(a.Required, path.Child("required"))
}

func validatePersistentVolumeUpdate(obj, old *corev1.PersistentVolume) field.ErrorList {
	var errs field.ErrorList
	before := old.Spec.PersistentVolumeSource
	if csi, was := obj.Spec.CSI, before.CSI; csi != nil && was != nil { // The Secrets for expansion may be added later.
		changed := was.DeepCopy()
		changed.ControllerExpandSecretRef = cmp.Or(changed.ControllerExpandSecretRef, csi.ControllerExpandSecretRef)
		changed.NodeExpandSecretRef = cmp.Or(changed.NodeExpandSecretRef, csi.NodeExpandSecretRef)
		before.CSI = changed
	}
	if !validators.Equal(obj.Spec.PersistentVolumeSource, before) {
		errs = append(errs, field.Forbidden(field.NewPath("spec", "persistentvolumesource"),
			fmt.Sprintf("spec.persistentvolumesource is immutable after creation\n%v", diff.Diff(before, obj.Spec.PersistentVolumeSource))))
	}
	errs = append(errs, apivalidation.ValidateImmutableField(obj.Spec.VolumeMode, old.Spec.VolumeMode, field.NewPath("volumeMode"))...)
	if old.Spec.VolumeAttributesClassName != nil && obj.Spec.VolumeAttributesClassName == nil {
		errs = append(errs, field.Forbidden(field.NewPath("spec", "volumeAttributesClassName"), "update from non-nil value to nil is forbidden"))
	}
	if old.Spec.NodeAffinity != nil && !changesPrimary(obj, old) {
		errs = append(errs, apivalidation.ValidateImmutableField(obj.Spec.NodeAffinity, old.Spec.NodeAffinity, field.NewPath("nodeAffinity"))...)
	}
	return append(errs, validateLocalUpdate(obj, old)...)
}
