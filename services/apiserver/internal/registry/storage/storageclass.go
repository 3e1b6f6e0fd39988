package storage

import (
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// Annotations that make a class the default one.
const (
	defaultClassAnnotation     = "storageclass.kubernetes.io/is-default-class"
	betaDefaultClassAnnotation = "storageclass.beta.kubernetes.io/is-default-class"
)

// StorageClass defines the StorageClass kind.
func StorageClass() *registry.Kind {
	doc := storagev1.StorageClass{}.SwaggerDoc()
	return registry.Define(storagev1.SchemeGroupVersion, &storagev1.StorageClassList{}, registry.Definition[*storagev1.StorageClass]{
		NeedsController: true,
		ShortNames:      []string{"sc"},

		Default: func(obj *storagev1.StorageClass) {
			registry.OrDefault(&obj.ReclaimPolicy, corev1.PersistentVolumeReclaimDelete)
			registry.OrDefault(&obj.VolumeBindingMode, storagev1.VolumeBindingImmediate)
		},
		Validate:  validateStorageClass,
		Ratcheted: validateEmptyTopologies,
		Warnings:  localClassWarnings,
		ValidateUpdate: func(obj, old *storagev1.StorageClass) field.ErrorList {
			errs := validators.Immutable("parameters", obj.Parameters, old.Parameters)
			errs = append(errs, validators.Immutable("provisioner", obj.Provisioner, old.Provisioner)...)
			errs = append(errs, validators.Immutable("reclaimPolicy", obj.ReclaimPolicy, old.ReclaimPolicy)...)
			return append(errs, apivalidation.ValidateImmutableField(obj.VolumeBindingMode, old.VolumeBindingMode, field.NewPath("volumeBindingMode"))...)
		},

		NoNameColumn: true,
		Columns: []registry.Column{
			classNameColumn(defaultClassAnnotation, betaDefaultClassAnnotation),
			registry.ColumnOf("Provisioner", "string", doc["provisioner"], func(obj *storagev1.StorageClass) any { return obj.Provisioner }),
			registry.ColumnOf("ReclaimPolicy", "string", doc["reclaimPolicy"], func(obj *storagev1.StorageClass) any {
				return string(ptr.Deref(obj.ReclaimPolicy, corev1.PersistentVolumeReclaimDelete))
			}),
			registry.ColumnOf("VolumeBindingMode", "string", doc["volumeBindingMode"], func(obj *storagev1.StorageClass) any {
				return string(ptr.Deref(obj.VolumeBindingMode, storagev1.VolumeBindingImmediate))
			}),
			registry.ColumnOf("AllowVolumeExpansion", "string", doc["allowVolumeExpansion"], func(obj *storagev1.StorageClass) any {
				return ptr.Deref(obj.AllowVolumeExpansion, false)
			}),
			registry.Age(),
		},
	})
}

// classNameColumn shows the name, and marks the default class.
func classNameColumn(annotations ...string) registry.Column {
	return registry.Column{
		Name: "Name", Type: "string", Format: "name", Description: metav1.ObjectMeta{}.SwaggerDoc()["name"],
		Value: func(obj registry.Object, _ time.Time) any {
			for _, a := range annotations {
				if obj.GetAnnotations()[a] == "true" {
					return obj.GetName() + " (default)"
				}
			}
			return obj.GetName()
		},
	}
}

func validateStorageClass(obj *storagev1.StorageClass) field.ErrorList {
	errs := validateProvisioner(obj.Provisioner, field.NewPath("provisioner"))
	errs = append(errs, validateParameters(obj.Parameters, field.NewPath("parameters"))...)
	if p := ptr.Deref(obj.ReclaimPolicy, ""); p != "" {
		errs = append(errs, validators.Among(field.NewPath("reclaimPolicy"), p, corev1.PersistentVolumeReclaimDelete, corev1.PersistentVolumeReclaimRetain)...)
	}
	mode := field.NewPath("volumeBindingMode")
	errs = append(errs, validators.Present(mode, obj.VolumeBindingMode)...)
	if obj.VolumeBindingMode != nil {
		errs = append(errs, validators.Among(mode, *obj.VolumeBindingMode, storagev1.VolumeBindingImmediate, storagev1.VolumeBindingWaitForFirstConsumer)...)
	}
	return append(errs, validateTopologies(obj.AllowedTopologies, field.NewPath("allowedTopologies"))...)
}

// localClassWarnings reports parameters with which no local volume can be provisioned. They are not rejected,
// because Kubernetes accepts any parameters.
func localClassWarnings(obj *storagev1.StorageClass) []string {
	if obj.Provisioner != volumebinding.LocalProvisioner {
		return nil
	}
	if _, err := volumebinding.LocalAnnotations(obj.Parameters); err != nil {
		return []string{"no volume can be provisioned with this StorageClass: " + err.Error()}
	}
	return nil
}

func validateProvisioner(name string, path *field.Path) field.ErrorList {
	if name == "" {
		return field.ErrorList{field.Required(path, "")}
	}
	return validators.Invalid(path, strings.ToLower(name), content.IsLabelKey(strings.ToLower(name)))
}

// Limits of the parameters that are passed to a driver.
const (
	maxParameters     = 512
	maxParametersSize = 256 << 10 // bytes, keys and values
)

func validateParameters(parameters map[string]string, path *field.Path) field.ErrorList {
	if len(parameters) > maxParameters {
		return field.ErrorList{field.TooLong(path, "" /* unused */, maxParameters)}
	}
	var errs field.ErrorList
	size := 0
	for key, value := range parameters {
		if key == "" {
			errs = append(errs, field.Invalid(path, key, "field can not be empty."))
		}
		size += len(key) + len(value)
	}
	if size > maxParametersSize {
		errs = append(errs, field.TooLong(path, "" /* unused */, maxParametersSize))
	}
	return errs
}

// VolumeAttributesClass defines the VolumeAttributesClass kind.
func VolumeAttributesClass(o registry.Options) *registry.Kind {
	return registry.Define(storagev1.SchemeGroupVersion, &storagev1.VolumeAttributesClassList{}, registry.Definition[*storagev1.VolumeAttributesClass]{
		NeedsController: true,
		ShortNames:      []string{"vac"},

		PrepareCreate: func(obj *storagev1.VolumeAttributesClass) { protect(o, obj, volumebinding.AttributesProtection) },

		Validate: func(obj *storagev1.VolumeAttributesClass) field.ErrorList {
			path := field.NewPath("parameters")
			errs := validateProvisioner(obj.DriverName, field.NewPath("driverName"))
			errs = append(errs, validateParameters(obj.Parameters, path)...)
			if len(obj.Parameters) == 0 {
				errs = append(errs, field.Required(path, "must contain at least one key/value pair"))
			}
			return errs
		},
		ValidateUpdate: func(obj, old *storagev1.VolumeAttributesClass) field.ErrorList {
			return append(validators.Immutable("driverName", obj.DriverName, old.DriverName), validators.Immutable("parameters", obj.Parameters, old.Parameters)...)
		},

		NoNameColumn: true,
		Columns: []registry.Column{
			classNameColumn("volumeattributesclass.alpha.kubernetes.io/is-default-class"),
			registry.ColumnOf("DriverName", "string", storagev1.VolumeAttributesClass{}.SwaggerDoc()["driverName"], func(obj *storagev1.VolumeAttributesClass) any { return obj.DriverName }),
			registry.Age(),
		},
	})
}
