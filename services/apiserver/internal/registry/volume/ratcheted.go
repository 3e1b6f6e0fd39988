package volume

import (
	"net"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry/container"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// ValidateRatcheted checks the rules for a pod's volume that a stored object may violate.
func ValidateRatcheted(v *corev1.Volume, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	versions := func(items []corev1.DownwardAPIVolumeFile, path *field.Path) {
		for i := range items {
			errs = append(errs, container.ValidateFieldRefVersion(items[i].FieldRef, path.Child("downwardAPI", "items").Index(i))...)
		}
	}
	if v.DownwardAPI != nil {
		versions(v.DownwardAPI.Items, path)
	}
	if v.Projected == nil {
		return errs
	}
	path, taken := path.Child("projected"), map[string]bool{}
	for i, s := range v.Projected.Sources {
		if s.DownwardAPI != nil {
			versions(s.DownwardAPI.Items, path.Child("sources").Index(i))
		}
		if s.Secret == nil && s.ConfigMap == nil && s.DownwardAPI == nil {
			continue
		}
		for _, f := range projectedFiles(&s) {
			if taken[f.path] {
				errs = append(errs, field.Invalid(path, f.path, "conflicting duplicate paths"))
			}
			taken[f.path] = true
		}
	}
	return errs
}

// ValidatePersistentRatcheted does the same for the source of a PersistentVolume.
func ValidatePersistentRatcheted(s *corev1.PersistentVolumeSource, path *field.Path) field.ErrorList {
	switch {
	case s.AWSElasticBlockStore != nil:
		return validatePartition(s.AWSElasticBlockStore.Partition, path.Child("awsElasticBlockStore", "partition"))
	case s.GCEPersistentDisk != nil:
		return validatePartition(s.GCEPersistentDisk.Partition, path.Child("gcePersistentDisk", "partition"))
	case s.AzureDisk != nil:
		return validateAzureDisk(s.AzureDisk, path.Child("azureDisk"))
	case s.Cinder != nil && s.Cinder.SecretRef != nil && (s.Cinder.SecretRef.Name == "" || s.Cinder.SecretRef.Namespace == ""):
		return field.ErrorList{field.Required(path.Child("cinder", "secretRef"), "must have a name and a namespace")}
	case s.Flocker != nil && (s.Flocker.DatasetName == "") == (s.Flocker.DatasetUUID == ""):
		return field.ErrorList{field.Required(path.Child("flocker"), "one of datasetName and datasetUUID is required")}
	case s.Glusterfs != nil && s.Glusterfs.EndpointsNamespace != nil:
		name := *s.Glusterfs.EndpointsNamespace
		return validators.Invalid(path.Child("glusterfs", "endpointsNamespace"), name, validation.IsDNS1123Label(name))
	case s.Quobyte != nil && s.Quobyte.Registry != "":
		for address := range strings.SplitSeq(s.Quobyte.Registry, ",") {
			if _, _, err := net.SplitHostPort(address); err != nil {
				return field.ErrorList{field.Invalid(path.Child("quobyte", "registry"), s.Quobyte.Registry, "must be a host:port pair or multiple pairs separated by commas")}
			}
		}
	case s.StorageOS != nil && s.StorageOS.VolumeName != "":
		return validators.Invalid(path.Child("storageos", "volumeName"), s.StorageOS.VolumeName, validation.IsDNS1123Label(s.StorageOS.VolumeName))
	}
	return nil
}

func validatePartition(n int32, path *field.Path) field.ErrorList {
	if n < 0 || n > 255 {
		return field.ErrorList{field.Invalid(path, n, validation.InclusiveRangeError(1, 255))}
	}
	return nil
}

func validateAzureDisk(s *corev1.AzureDiskVolumeSource, path *field.Path) field.ErrorList {
	kind := ptr.Deref(s.Kind, corev1.AzureSharedBlobDisk)
	errs := validators.Among(path.Child("kind"), kind, corev1.AzureDedicatedBlobDisk, corev1.AzureManagedDisk, corev1.AzureSharedBlobDisk)
	errs = append(errs, validators.Among(path.Child("cachingMode"), ptr.Deref(s.CachingMode, corev1.AzureDataDiskCachingReadWrite),
		corev1.AzureDataDiskCachingNone, corev1.AzureDataDiskCachingReadOnly, corev1.AzureDataDiskCachingReadWrite)...)
	prefix := "https://"
	if kind == corev1.AzureManagedDisk {
		prefix = "/subscriptions/"
	}
	if !strings.HasPrefix(s.DataDiskURI, prefix) {
		errs = append(errs, field.Invalid(path.Child("diskURI"), s.DataDiskURI, "must begin with "+prefix))
	}
	return errs
}
