// Package volumebinding defines how PVCs bind to PersistentVolumes, how local volumes are represented, and how
// attached volumes are named. The scheduler, the controllers and the agents share these definitions.
package volumebinding

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/localvolume"
)

// Names related to local volumes, which are directories on a node's disk.
const (
	// LocalClass is the cluster's default StorageClass.
	LocalClass = "local"
	// LocalProvisioner is the provisioner of StorageClasses for local volumes.
	LocalProvisioner = "muster.io/local"
	// LocalDriver is the CSI driver name, which the agent on the volume's node implements.
	LocalDriver = "local.muster.io"
	// LocalData is the finalizer that holds a PersistentVolume until the agent has deleted its data, or
	// retained it according to the reclaim policy.
	LocalData = "muster.io/local-data"
	// AnnotationPromised, on a node's CSIStorageCapacity, is the total size in bytes of the volumes that the
	// agent has accounted for. It lets the scheduler account for volumes created since.
	AnnotationPromised = "muster.io/promised"
)

// The finalizers that protect objects in use.
const (
	ClaimProtection      = "kubernetes.io/pvc-protection"
	VolumeProtection     = "kubernetes.io/pv-protection"
	AttributesProtection = "kubernetes.io/vac-protection"
)

// NewLocal returns the local PersistentVolume for a PVC that LocalSupports accepts. host is the node's hostname
// label. If Copies is true, the caller sets the volume's source.
func NewLocal(claim *corev1.PersistentVolumeClaim, class *storagev1.StorageClass, host string) *corev1.PersistentVolume {
	name := LocalName(claim.UID)
	volume := &corev1.PersistentVolume{
		Name:        name,
		Annotations: map[string]string{AnnotationProvisionedBy: LocalProvisioner},
		Finalizers:  []string{VolumeProtection, LocalData},
		Spec: corev1.PersistentVolumeSpec{
			Capacity:                      corev1.ResourceList{corev1.ResourceStorage: claim.Spec.Resources.Requests[corev1.ResourceStorage]},
			AccessModes:                   slices.Clone(claim.Spec.AccessModes),
			ClaimRef:                      reference(claim),
			PersistentVolumeReclaimPolicy: ptr.Deref(class.ReclaimPolicy, corev1.PersistentVolumeReclaimDelete),
			StorageClassName:              class.Name,
			MountOptions:                  slices.Clone(class.MountOptions),
			VolumeMode:                    claim.Spec.VolumeMode,
			PersistentVolumeSource:        corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: LocalDriver, VolumeHandle: name}},
			NodeAffinity:                  localvolume.Affinity(host),
		},
	}
	policy, _ := LocalAnnotations(class.Parameters) // LocalSupports has reported an error.
	maps.Copy(volume.Annotations, policy)
	if Restores(claim) {
		localvolume.SetSource(volume, localvolume.Source{Backup: true})
	}
	return volume
}

// LocalHosts returns the hostname labels of the nodes whose capacity a local volume uses: its primary, its
// standby unless that is optional, and the target of its move.
func LocalHosts(volume *corev1.PersistentVolume) []string {
	primary := LocalHost(volume)
	if primary == "" {
		return nil
	}
	hosts := []string{primary}
	placement := localvolume.PlacementOf(volume)
	if placement.Optional {
		placement.Standby = ""
	}
	for _, host := range []string{placement.Standby, ptr.Deref(placement.Move, localvolume.Move{}).To} {
		if host != "" && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// LocalHost returns the hostname label of the node that holds a local volume, or "" for other volumes.
func LocalHost(volume *corev1.PersistentVolume) string {
	if volume.Spec.CSI == nil || volume.Spec.CSI.Driver != LocalDriver || volume.Spec.NodeAffinity == nil || volume.Spec.NodeAffinity.Required == nil {
		return ""
	}
	for _, term := range volume.Spec.NodeAffinity.Required.NodeSelectorTerms {
		for _, r := range term.MatchExpressions {
			if r.Key == corev1.LabelHostname && r.Operator == corev1.NodeSelectorOpIn && len(r.Values) == 1 {
				return r.Values[0]
			}
		}
	}
	return ""
}

// LocalSupports returns why a PVC cannot get a local volume, or nil if it can.
func LocalSupports(claim *corev1.PersistentVolumeClaim, class *storagev1.StorageClass) error {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("StorageClass %s provisions directories on a node's disk: "+format, append([]any{class.Name}, args...)...)
	}
	for _, mode := range claim.Spec.AccessModes {
		if mode != corev1.ReadWriteOnce && mode != corev1.ReadWriteOncePod {
			return refuse("access mode %s is not supported; use ReadWriteOnce or ReadWriteOncePod, or shared storage such as NFS", mode)
		}
	}
	switch {
	case ptr.Deref(claim.Spec.VolumeMode, corev1.PersistentVolumeFilesystem) == corev1.PersistentVolumeBlock:
		return refuse("volumeMode Block is not supported")
	case (claim.Spec.DataSourceRef != nil || claim.Spec.DataSource != nil) && !NeedsData(claim, class):
		return refuse("the data source must be a VolumeSnapshot of the apiGroup %s or a PersistentVolumeClaim, in the same namespace", SnapshotGroup)
	case claim.Spec.Selector != nil:
		return refuse("a PVC with a selector is not supported")
	case ptr.Deref(claim.Spec.VolumeAttributesClassName, "") != "":
		return refuse("volumeAttributesClassName is not supported")
	}
	if _, err := LocalAnnotations(class.Parameters); err != nil {
		return fmt.Errorf("StorageClass %s is invalid: %w", class.Name, err)
	}
	return nil
}

// Size returns the storage quantity of a list, in bytes.
func Size(list corev1.ResourceList) int64 {
	q, ok := list[corev1.ResourceStorage]
	if !ok {
		q = resource.Quantity{}
	}
	return q.Value()
}

// HostField is a field selector for LocalHost. Without it, each node would have to watch all
// PersistentVolumes.
const HostField = "spec.nodeAffinity.hostname"

// CapacityName is the name of a node's CSIStorageCapacity in kube-system.
func CapacityName(node string) string { return LocalClass + "-" + node }
