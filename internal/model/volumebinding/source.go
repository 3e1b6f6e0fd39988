package volumebinding

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/localvolume"
)

// SnapshotGroup is the API group of VolumeSnapshots.
const SnapshotGroup = "snapshot.storage.k8s.io"

// LabelSnapshotSet on VolumeSnapshots names a set that was requested together. Snapshots with different
// values are taken separately.
const LabelSnapshotSet = "muster.io/snapshot-set"

const localPrefix = "pvc-"

// Restores reports whether a PVC's new volume gets its data from a backup. That overrides the PVC's data source,
// which described the original volume.
func Restores(claim *corev1.PersistentVolumeClaim) bool {
	return metav1.HasAnnotation(claim.ObjectMeta, localvolume.AnnotationRestore)
}

// LocalName returns the name of the local volume that is provisioned for a PVC.
func LocalName(claim types.UID) string { return localPrefix + string(claim) }

// ProvisionedFor is the inverse of LocalName. For any other name, the result is no PVC's UID.
func ProvisionedFor(volume string) types.UID {
	return types.UID(strings.TrimPrefix(volume, localPrefix))
}

// CanBind reports whether a PVC may bind to an existing volume. A PVC that Restores gets a new volume even if another
// is reserved for it, because that volume lacks the backup's data.
func CanBind(claim *corev1.PersistentVolumeClaim, volume string) bool {
	return !Restores(claim) || volume == LocalName(claim.UID)
}

// SourceSnapshot returns the VolumeSnapshot in the PVC's namespace that is the PVC's data source, or "".
func SourceSnapshot(claim *corev1.PersistentVolumeClaim) string {
	return sourceOfKind(claim, SnapshotGroup, "VolumeSnapshot")
}

// SourceClaim returns the PVC in the same namespace that a PVC is a clone of, or "".
func SourceClaim(claim *corev1.PersistentVolumeClaim) string {
	return sourceOfKind(claim, "", "PersistentVolumeClaim")
}

func sourceOfKind(claim *corev1.PersistentVolumeClaim, group, kind string) string {
	ref := claim.Spec.DataSourceRef
	if s := claim.Spec.DataSource; ref == nil && s != nil {
		ref = &corev1.TypedObjectReference{APIGroup: s.APIGroup, Kind: s.Kind, Name: s.Name}
	}
	if ref == nil || Restores(claim) || ptr.Deref(ref.APIGroup, "") != group || ref.Kind != kind {
		return ""
	}
	if namespace := ptr.Deref(ref.Namespace, ""); namespace != "" && namespace != claim.Namespace {
		return ""
	}
	return ref.Name
}

// Copies reports whether a PVC's local volume is a copy of a snapshot or of another volume. The source
// determines the node, so the PVC controller provisions the volume without waiting for a pod.
func Copies(claim *corev1.PersistentVolumeClaim, class *storagev1.StorageClass) bool {
	return class != nil && class.Provisioner == LocalProvisioner && (SourceSnapshot(claim) != "" || SourceClaim(claim) != "")
}

// NeedsData reports whether a PVC's local volume must start with data. Such a PVC binds to an existing volume
// only if the volume is reserved for it, and CanBind allows that.
func NeedsData(claim *corev1.PersistentVolumeClaim, class *storagev1.StorageClass) bool {
	return Copies(claim, class) || (class != nil && class.Provisioner == LocalProvisioner && Restores(claim))
}

// WantsStandby reports whether a local StorageClass gives its volumes a standby.
func WantsStandby(class *storagev1.StorageClass) bool { return class.Parameters["standby"] == "true" }

// NeedsStandbySpace reports whether a PVC's volume is provisioned only if a second node has space for its
// standby. A restore does not wait for that, because the cluster may have just lost its other nodes.
func NeedsStandbySpace(claim *corev1.PersistentVolumeClaim, class *storagev1.StorageClass) bool {
	return WantsStandby(class) && !Restores(claim)
}

// NeedsVolumeData reports whether a PVC's new local volume requires a node with nodefeatures.VolumeData.
func NeedsVolumeData(claim *corev1.PersistentVolumeClaim, class *storagev1.StorageClass) bool {
	return NeedsData(claim, class) || WantsStandby(class)
}
