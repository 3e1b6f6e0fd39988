// Package storage defines PersistentVolume, PersistentVolumeClaim and the kinds of storage.k8s.io.
package storage

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/resourcelist"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
	"github.com/musterhq/muster/services/apiserver/internal/registry/volume"
)

// PersistentVolume defines the PersistentVolume kind.
func PersistentVolume(o registry.Options) *registry.Kind {
	return registry.Define(corev1.SchemeGroupVersion, &corev1.PersistentVolumeList{}, registry.Definition[*corev1.PersistentVolume]{
		ShortNames: []string{"pv"},
		Status:     true, Finalizers: protection(o, volumebinding.VolumeProtection),

		Default: defaultPersistentVolume,
		PrepareCreate: func(obj *corev1.PersistentVolume) {
			obj.Status.Phase = corev1.VolumePending
			setPhaseTransition(obj)
			protect(o, obj, volumebinding.VolumeProtection)
			if volumebinding.LocalHost(obj) != "" { // also if created manually: its node manages the data
				protect(o, obj, volumebinding.LocalData)
			}
		},
		PrepareUpdate: keepSource,
		PrepareStatusUpdate: func(obj, old *corev1.PersistentVolume) {
			keepSource(obj, old)
			if obj.Status.Phase != old.Status.Phase && validators.Equal(obj.Status.LastPhaseTransitionTime, old.Status.LastPhaseTransitionTime) {
				setPhaseTransition(obj)
			}
		},

		Validate:       validatePersistentVolume,
		Ratcheted:      validatePersistentVolumeRatcheted,
		ValidateLevel:  validateLocalLevel,
		ValidateUpdate: validatePersistentVolumeUpdate,
		ValidateStatusUpdate: func(obj, old *corev1.PersistentVolume) field.ErrorList { // It can change annotations.
			return append(validateLocal(obj), validateLocalUpdate(obj, old)...)
		},
		Warnings: persistentVolumeWarnings,

		Fields: func(obj *corev1.PersistentVolume) fields.Set {
			return fields.Set{"name": obj.Name, volumebinding.HostField: volumebinding.LocalHost(obj)}
		},
		Indexed: []string{volumebinding.HostField},

		Columns: persistentVolumeColumns(),
	})
}

func defaultPersistentVolume(obj *corev1.PersistentVolume) {
	registry.OrValue(&obj.Status.Phase, corev1.VolumePending)
	registry.OrValue(&obj.Spec.PersistentVolumeReclaimPolicy, corev1.PersistentVolumeReclaimRetain)
	registry.OrDefault(&obj.Spec.VolumeMode, corev1.PersistentVolumeFilesystem)
	resourcelist.Round(obj.Spec.Capacity)
	if s := obj.Spec.HostPath; s != nil {
		registry.OrDefault(&s.Type, corev1.HostPathUnset)
	}
	if s := obj.Spec.ISCSI; s != nil {
		registry.OrValue(&s.ISCSIInterface, "default")
	}
	if s := obj.Spec.RBD; s != nil {
		registry.OrValue(&s.RBDPool, "rbd")
		registry.OrValue(&s.RadosUser, "admin")
		registry.OrValue(&s.Keyring, "/etc/ceph/keyring")
	}
	volume.DefaultAzureDisk(obj.Spec.AzureDisk)
	if s := obj.Spec.ScaleIO; s != nil {
		registry.OrValue(&s.StorageMode, "ThinProvisioned")
		registry.OrValue(&s.FSType, "xfs")
	}
}

// setPhaseTransition reads the clock, because PrepareStatusUpdate is not passed a time.
func setPhaseTransition(obj *corev1.PersistentVolume) {
	obj.Status.LastPhaseTransitionTime = new(metav1.Now().Rfc3339Copy())
}

func persistentVolumeWarnings(obj *corev1.PersistentVolume) []string {
	list := storageClassWarnings(obj)
	if obj.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimRecycle {
		list = append(list, "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. "+
			"Instead, the recommended approach is to use dynamic provisioning.")
	}
	if s := obj.Spec.PersistentVolumeSource; s.Flocker == nil && s.Quobyte == nil { // Kubernetes warns about these only in pods.
		list = append(list, volume.RemovedWarnings(s, field.NewPath("spec"))...)
	}
	slices.Sort(list)
	return list
}

func persistentVolumeColumns() []registry.Column {
	spec, status := corev1.PersistentVolumeSpec{}.SwaggerDoc(), corev1.PersistentVolumeStatus{}.SwaggerDoc()
	return []registry.Column{
		registry.ColumnOf("Capacity", "string", spec["capacity"], func(obj *corev1.PersistentVolume) any { return obj.Spec.Capacity.Storage().String() }),
		registry.ColumnOf("Access Modes", "string", spec["accessModes"], func(obj *corev1.PersistentVolume) any { return shortModes(obj.Spec.AccessModes) }),
		registry.ColumnOf("Reclaim Policy", "string", spec["persistentVolumeReclaimPolicy"], func(obj *corev1.PersistentVolume) any {
			return string(obj.Spec.PersistentVolumeReclaimPolicy)
		}),
		registry.ColumnOf("Status", "string", status["phase"], func(obj *corev1.PersistentVolume) any { return phaseOf(obj, obj.Status.Phase) }),
		registry.ColumnOf("Claim", "string", spec["claimRef"], func(obj *corev1.PersistentVolume) any {
			if obj.Spec.ClaimRef == nil {
				return ""
			}
			return obj.Spec.ClaimRef.Namespace + "/" + obj.Spec.ClaimRef.Name
		}),
		registry.ColumnOf("StorageClass", "string", "StorageClass of the pv", func(obj *corev1.PersistentVolume) any {
			return storageClassOf(obj, obj.Spec.StorageClassName)
		}),
		registry.ColumnOf("VolumeAttributesClass", "string", "VolumeAttributesClass of the pv", func(obj *corev1.PersistentVolume) any {
			return orUnset(obj.Spec.VolumeAttributesClassName)
		}),
		registry.ColumnOf("Reason", "string", status["reason"], func(obj *corev1.PersistentVolume) any { return obj.Status.Reason }),
		registry.Age(),
		registry.Wide(registry.ColumnOf("VolumeMode", "string", spec["volumeMode"], func(obj *corev1.PersistentVolume) any { return orUnset(obj.Spec.VolumeMode) })),
	}
}
