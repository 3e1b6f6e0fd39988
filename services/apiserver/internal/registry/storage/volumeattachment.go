package storage

import (
	"math"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/pvcspec"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
	"github.com/musterhq/muster/services/apiserver/internal/registry/volume"
)

// Bounds of a VolumeAttachment's status, in bytes.
const (
	maxAttachmentMetadataSize = 256 << 10
	maxVolumeErrorLength      = 1024
)

// VolumeAttachment defines the VolumeAttachment kind.
func VolumeAttachment() *registry.Kind {
	spec := storagev1.VolumeAttachmentSpec{}.SwaggerDoc()
	return registry.Define(storagev1.SchemeGroupVersion, &storagev1.VolumeAttachmentList{}, registry.Definition[*storagev1.VolumeAttachment]{
		Status: true, RequireResourceVersion: true,

		Validate:       validateVolumeAttachment,
		ValidateCreate: validateNewAttachment,
		ValidateUpdate: func(obj, old *storagev1.VolumeAttachment) field.ErrorList {
			return apivalidation.ValidateImmutableField(obj.Spec, old.Spec, field.NewPath("spec"))
		},
		ValidateStatusUpdate: func(obj, _ *storagev1.VolumeAttachment) field.ErrorList {
			return validateAttachmentStatus(&obj.Status, field.NewPath("status"))
		},

		Columns: []registry.Column{
			registry.ColumnOf("Attacher", "string", spec["attacher"], func(obj *storagev1.VolumeAttachment) any { return obj.Spec.Attacher }),
			registry.ColumnOf("PV", "string", storagev1.VolumeAttachmentSource{}.SwaggerDoc()["persistentVolumeName"], func(obj *storagev1.VolumeAttachment) any {
				return ptr.Deref(obj.Spec.Source.PersistentVolumeName, "")
			}),
			registry.ColumnOf("Node", "string", spec["nodeName"], func(obj *storagev1.VolumeAttachment) any { return obj.Spec.NodeName }),
			registry.ColumnOf("Attached", "boolean", storagev1.VolumeAttachmentStatus{}.SwaggerDoc()["attached"], func(obj *storagev1.VolumeAttachment) any {
				return obj.Status.Attached
			}),
			registry.Age(),
		},
	})
}

func validateVolumeAttachment(obj *storagev1.VolumeAttachment) field.ErrorList {
	const one = "must specify exactly one of inlineVolumeSpec and persistentVolumeName"
	var errs field.ErrorList
	path, spec := field.NewPath("spec"), &obj.Spec
	if spec.Attacher == "" {
		errs = append(errs, field.Required(path.Child("attacher"), ""))
	}
	source := path.Child("source")
	switch name := spec.Source.PersistentVolumeName; {
	case name == nil && spec.Source.InlineVolumeSpec == nil:
		errs = append(errs, field.Required(source, one))
	case name != nil && spec.Source.InlineVolumeSpec != nil:
		errs = append(errs, field.Forbidden(source, one))
	case name == nil:
		errs = append(errs, validateInlineVolume(spec.Source.InlineVolumeSpec, source.Child("inlineVolumeSpec"))...)
	case *name == "":
		errs = append(errs, field.Required(source.Child("persistentVolumeName"), "must specify non empty persistentVolumeName"))
	}
	errs = append(errs, validators.Invalid(path.Child("nodeName"), spec.NodeName, validation.IsDNS1123Subdomain(spec.NodeName))...)
	return append(errs, validateAttachmentStatus(&obj.Status, field.NewPath("status"))...)
}

// validateInlineVolume checks the CSI translation of a pod's in-tree volume.
func validateInlineVolume(spec *corev1.PersistentVolumeSpec, path *field.Path) field.ErrorList {
	const inline = " in the context of inline volumes"
	var errs field.ErrorList
	forbid := func(set bool, name, detail string) {
		if set {
			errs = append(errs, field.Forbidden(path.Child(name), detail+inline))
		}
	}
	forbid(spec.ClaimRef != nil, "claimRef", "may not be specified")
	forbid(len(spec.Capacity) > 0, "capacity", "may not be specified")
	forbid(spec.NodeAffinity != nil, "nodeAffinity", "may not be specified")
	forbid(spec.StorageClassName != "", "storageClassName", "may not be specified")
	forbid(spec.PersistentVolumeReclaimPolicy != "" && spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain,
		"persistentVolumeReclaimPolicy", "may only be Retain")
	forbid(spec.VolumeMode != nil && *spec.VolumeMode != corev1.PersistentVolumeFilesystem, "volumeMode", "may not specify volumeMode other than Filesystem")
	if spec.CSI == nil {
		errs = append(errs, field.Required(path.Child("csi"), "has to be specified"+inline))
	}
	errs = append(errs, pvcspec.ValidateAccessModes(spec.AccessModes, "", path.Child("accessModes"))...)
	return append(errs, volume.ValidatePersistent(&spec.PersistentVolumeSource, path)...)
}

// validateNewAttachment checks the rules that the first API version lacked. The paths are single dotted
// names, as in Kubernetes.
func validateNewAttachment(obj *storagev1.VolumeAttachment) field.ErrorList {
	errs := validateDriverName(obj.Spec.Attacher, field.NewPath("spec.attacher"))
	if name := obj.Spec.Source.PersistentVolumeName; name != nil {
		errs = append(errs, validators.Invalid(field.NewPath("spec.source.persistentVolumeName"), *name, validation.IsDNS1123Subdomain(*name))...)
	}
	return errs
}

func validateAttachmentStatus(s *storagev1.VolumeAttachmentStatus, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	size := 0
	for key, value := range s.AttachmentMetadata {
		size += len(key) + len(value)
	}
	if size > maxAttachmentMetadataSize {
		errs = append(errs, field.TooLong(path.Child("attachmentMetadata"), "" /* unused */, maxAttachmentMetadataSize))
	}
	errs = append(errs, validateVolumeError(s.AttachError, path.Child("attachError"))...)
	return append(errs, validateVolumeError(s.DetachError, path.Child("detachError"))...)
}

func validateVolumeError(e *storagev1.VolumeError, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if e == nil {
		return nil
	}
	if len(e.Message) > maxVolumeErrorLength {
		// Kubernetes reports the other limit here.
		errs = append(errs, field.TooLong(path.Child("message"), "" /* unused */, maxAttachmentMetadataSize))
	}
	if n := ptr.Deref(e.ErrorCode, 0); n < 0 {
		errs = append(errs, field.Invalid(path.Child("errorCode"), n, validation.InclusiveRangeError(0, math.MaxInt32)))
	}
	return errs
}
