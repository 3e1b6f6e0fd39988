package storage

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/pvcspec"
	"github.com/musterhq/muster/services/apiserver/internal/registry/resourcelist"
)

// PersistentVolumeClaim defines the PersistentVolumeClaim kind.
func PersistentVolumeClaim(o registry.Options) *registry.Kind {
	return registry.Define(corev1.SchemeGroupVersion, &corev1.PersistentVolumeClaimList{}, registry.Definition[*corev1.PersistentVolumeClaim]{
		ShortNames: []string{"pvc"}, Namespaced: true,
		Status: true, Finalizers: protection(o, volumebinding.ClaimProtection),
		Admission: []string{"LimitRanger", "DefaultStorageClass", "PersistentVolumeClaimResize"},

		Default:       DefaultClaim,
		PrepareCreate: func(obj *corev1.PersistentVolumeClaim) { preparePersistentVolumeClaim(o, obj) },
		PrepareUpdate: func(obj, _ *corev1.PersistentVolumeClaim) { normalizeDataSource(&obj.Spec) },

		Validate: func(obj *corev1.PersistentVolumeClaim) field.ErrorList {
			return pvcspec.Validate(&obj.Spec, field.NewPath("spec"))
		},
		ValidateUpdate:       validatePersistentVolumeClaimUpdate,
		ValidateStatusUpdate: validatePersistentVolumeClaimStatus,
		RatchetedStatus:      validateAllocatedResources,
		Warnings:             persistentVolumeClaimWarnings,

		Fields: func(obj *corev1.PersistentVolumeClaim) fields.Set { return fields.Set{"name": obj.Name} },

		Columns: persistentVolumeClaimColumns(),
	})
}

// DefaultClaim sets the defaults of a PVC, or of a StatefulSet's PVC template.
func DefaultClaim(obj *corev1.PersistentVolumeClaim) {
	registry.OrValue(&obj.Status.Phase, corev1.ClaimPending)
	pvcspec.Default(&obj.Spec)
	resourcelist.Round(obj.Status.Capacity)
	resourcelist.Round(obj.Status.AllocatedResources)
}

func preparePersistentVolumeClaim(o registry.Options, obj *corev1.PersistentVolumeClaim) {
	obj.Status.Phase = corev1.ClaimPending
	normalizeDataSource(&obj.Spec)
	protect(o, obj, volumebinding.ClaimProtection)
}

// normalizeDataSource makes dataSource and dataSourceRef agree, unless the source is in another namespace,
// which only dataSourceRef can express.
func normalizeDataSource(spec *corev1.PersistentVolumeClaimSpec) {
	// Charts render an empty dataSource from empty values. It names nothing, so nothing is lost.
	if s := spec.DataSource; s != nil && s.Kind == "" && s.Name == "" && spec.DataSourceRef == nil {
		spec.DataSource = nil
	}
	source, ref := spec.DataSource, spec.DataSourceRef
	switch {
	case source != nil && ref == nil:
		spec.DataSourceRef = &corev1.TypedObjectReference{APIGroup: source.APIGroup, Kind: source.Kind, Name: source.Name}
	case source == nil && ref != nil && ptr.Deref(ref.Namespace, "") == "":
		spec.DataSource = &corev1.TypedLocalObjectReference{APIGroup: ref.APIGroup, Kind: ref.Kind, Name: ref.Name}
	}
}

func persistentVolumeClaimWarnings(obj *corev1.PersistentVolumeClaim) []string {
	return append(storageClassWarnings(obj), pvcspec.Warnings(&obj.Spec, field.NewPath("spec"))...)
}

func storageClassWarnings(obj registry.Object) []string {
	if _, ok := obj.GetAnnotations()[corev1.BetaStorageClassAnnotation]; !ok {
		return nil
	}
	return []string{fmt.Sprintf("%s: deprecated since v1.8; use \"storageClassName\" attribute instead",
		field.NewPath("metadata", "annotations").Key(corev1.BetaStorageClassAnnotation))}
}

// storageClassOf returns the class of a PV or PVC. The legacy annotation takes precedence.
func storageClassOf(obj registry.Object, name string) string {
	if class, ok := obj.GetAnnotations()[corev1.BetaStorageClassAnnotation]; ok {
		return class
	}
	return name
}

// accessModes are the abbreviations of access modes, in kubectl's order.
var accessModes = []struct {
	mode  corev1.PersistentVolumeAccessMode
	short string
}{
	{corev1.ReadWriteOnce, "RWO"}, {corev1.ReadOnlyMany, "ROX"}, {corev1.ReadWriteMany, "RWX"}, {corev1.ReadWriteOncePod, "RWOP"},
}

func shortModes(modes []corev1.PersistentVolumeAccessMode) string {
	var list []string
	for _, m := range accessModes {
		if slices.Contains(modes, m.mode) {
			list = append(list, m.short)
		}
	}
	return strings.Join(list, ",")
}

func phaseOf[P ~string](obj registry.Object, phase P) string {
	if obj.GetDeletionTimestamp() != nil {
		return "Terminating"
	}
	return string(phase)
}

func orUnset[T ~string](value *T) string {
	if value == nil {
		return registry.UnsetCell
	}
	return string(*value)
}

func persistentVolumeClaimColumns() []registry.Column {
	spec, status := corev1.PersistentVolumeClaimSpec{}.SwaggerDoc(), corev1.PersistentVolumeClaimStatus{}.SwaggerDoc()
	return []registry.Column{
		registry.ColumnOf("Status", "string", status["phase"], func(obj *corev1.PersistentVolumeClaim) any { return phaseOf(obj, obj.Status.Phase) }),
		registry.ColumnOf("Volume", "string", spec["volumeName"], func(obj *corev1.PersistentVolumeClaim) any { return obj.Spec.VolumeName }),
		registry.ColumnOf("Capacity", "string", status["capacity"], func(obj *corev1.PersistentVolumeClaim) any {
			if obj.Spec.VolumeName == "" {
				return ""
			}
			return obj.Status.Capacity.Storage().String()
		}),
		registry.ColumnOf("Access Modes", "string", status["accessModes"], func(obj *corev1.PersistentVolumeClaim) any {
			if obj.Spec.VolumeName == "" {
				return ""
			}
			return shortModes(obj.Status.AccessModes)
		}),
		registry.ColumnOf("StorageClass", "string", "StorageClass of the pvc", func(obj *corev1.PersistentVolumeClaim) any {
			return storageClassOf(obj, ptr.Deref(obj.Spec.StorageClassName, ""))
		}),
		registry.ColumnOf("VolumeAttributesClass", "string", "VolumeAttributesClass of the pvc", func(obj *corev1.PersistentVolumeClaim) any {
			return orUnset(obj.Spec.VolumeAttributesClassName)
		}),
		registry.Age(),
		registry.Wide(registry.ColumnOf("VolumeMode", "string", spec["volumeMode"], func(obj *corev1.PersistentVolumeClaim) any { return orUnset(obj.Spec.VolumeMode) })),
	}
}
