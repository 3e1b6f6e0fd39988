package volume

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// legacyTypes are the in-tree volume types that CSI drivers have replaced. The node passes a volume to its
// CSI driver if the type has a translation. Otherwise the pod waits, with an event that names the type.
var legacyTypes = []string{
	"awsElasticBlockStore", "azureDisk", "azureFile", "cephfs", "cinder", "fc", "flexVolume", "flocker", "gcePersistentDisk", "gitRepo",
	"glusterfs", "iscsi", "photonPersistentDisk", "portworxVolume", "quobyte", "rbd", "scaleIO", "storageos", "vsphereVolume",
}

// unmountedTypes are the legacy types without a CSI translation that kubelet still mounts, but the agent does not.
var unmountedTypes = []string{"fc", "flexVolume", "iscsi"}

// removedTypes has Kubernetes' warnings about the types that no longer work there either.
var removedTypes = map[string]string{
	"photonPersistentDisk": "deprecated in v1.11, non-functional in v1.16+",
	"gitRepo":              "deprecated in v1.11, and disabled by default in v1.33+",
	"scaleIO":              "deprecated in v1.16, non-functional in v1.22+",
	"flocker":              "deprecated in v1.22, non-functional in v1.25+",
	"quobyte":              "deprecated in v1.22, non-functional in v1.25+",
	"storageos":            "deprecated in v1.22, non-functional in v1.25+",
	"glusterfs":            "deprecated in v1.25, non-functional in v1.26+",
	"cephfs":               "deprecated in v1.28, non-functional in v1.31+",
	"rbd":                  "deprecated in v1.28, non-functional in v1.31+",
}

// RemovedWarnings reports the types in a VolumeSource or PersistentVolumeSource that Kubernetes has removed.
func RemovedWarnings(source any, path *field.Path) []string {
	var list []string
	for _, s := range SetFields(source) {
		if text, ok := removedTypes[s.Field]; ok {
			list = append(list, fmt.Sprintf("%s: %s", path.Child(strings.Replace(s.Field, "storageos", "storageOS", 1)), text))
		}
	}
	return list
}

// LegacyWarnings reports a pod's volume that no node can mount, with Kubernetes' warning if there is one.
func LegacyWarnings(v *corev1.Volume, path *field.Path) []string {
	name := legacyType(v)
	if name == "" {
		return nil
	}
	if !slices.Contains(unmountedTypes, name) {
		return RemovedWarnings(v.VolumeSource, path)
	}
	return []string{fmt.Sprintf("%s: no node can mount this volume type, so the pod will not start; use a PersistentVolumeClaim", path.Child(name))}
}

// legacyFields returns the paths of all fields of the legacy types.
func legacyFields() []string {
	var paths []string
	for source := range reflect.TypeFor[corev1.VolumeSource]().Fields() {
		if name := jsonName(source); slices.Contains(legacyTypes, name) {
			for f := range source.Type.Elem().Fields() {
				paths = append(paths, name+"."+jsonName(f))
			}
			paths = append(paths, name+".secretRef.name")
		}
	}
	return paths
}

// legacyType returns the name of a volume's type if it is a legacy type, and otherwise "".
func legacyType(v *corev1.Volume) string {
	if v.EmptyDir != nil || v.Projected != nil || v.ConfigMap != nil || v.Secret != nil { // the common types, without reflection
		return ""
	}
	if given := SetFields(v.VolumeSource); len(given) > 0 && slices.Contains(legacyTypes, given[0].Field) {
		return given[0].Field
	}
	return ""
}

func defaultLegacy(v *corev1.Volume) {
	if s := v.ISCSI; s != nil {
		s.ISCSIInterface = cmp.Or(s.ISCSIInterface, "default")
	}
	if s := v.RBD; s != nil {
		s.RBDPool, s.RadosUser, s.Keyring = cmp.Or(s.RBDPool, "rbd"), cmp.Or(s.RadosUser, "admin"), cmp.Or(s.Keyring, "/etc/ceph/keyring")
	}
	if s := v.ScaleIO; s != nil {
		s.StorageMode, s.FSType = cmp.Or(s.StorageMode, "ThinProvisioned"), cmp.Or(s.FSType, "xfs")
	}
	DefaultAzureDisk(v.AzureDisk)
}

// DefaultAzureDisk fills in a source, which may be nil.
func DefaultAzureDisk(s *corev1.AzureDiskVolumeSource) {
	if s != nil {
		s.CachingMode, s.Kind = cmp.Or(s.CachingMode, new(corev1.AzureDataDiskCachingReadWrite)), cmp.Or(s.Kind, new(corev1.AzureSharedBlobDisk))
		s.FSType, s.ReadOnly = cmp.Or(s.FSType, new("ext4")), cmp.Or(s.ReadOnly, new(false))
	}
}

// validateLegacy applies the rules of the PersistentVolume source with the same fields.
func validateLegacy(v *corev1.Volume, path *field.Path) field.ErrorList {
	if s := v.GitRepo; s != nil { // No PersistentVolume has this type.
		errs := validators.NoBacksteps(s.Directory, path.Child("gitRepo", "directory"))
		if s.Repository == "" {
			errs = append(errs, field.Required(path.Child("gitRepo", "repository"), ""))
		}
		return errs
	}
	var source corev1.PersistentVolumeSource
	data, err := json.Marshal(v.VolumeSource)
	if err == nil {
		err = bounded.UnmarshalJSON(data, &source)
	}
	if err != nil {
		return field.ErrorList{field.InternalError(path, err)}
	}
	if s := source.Cinder; s != nil && s.SecretRef != nil {
		s.SecretRef.Namespace = "implied" // The Secret is in the pod's namespace.
	}
	return append(ValidatePersistent(&source, path), ValidatePersistentRatcheted(&source, path)...)
}
