package attachdetach

import (
	"crypto/sha256"
	"fmt"
	"slices"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/csimigration"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

const (
	// volumeAnnotation holds the volume's ID on its VolumeAttachments and its lock, which can outlive the
	// PersistentVolume.
	volumeAnnotation = "muster.io/volume"
	// attachmentAnnotation holds the name of the VolumeAttachment that was created with a lock.
	attachmentAnnotation = "muster.io/volume-attachment"
	// lockLabel distinguishes the locks from the other Leases in kube-system.
	lockLabel = "muster.io/volume-lock"
)

// Volume is a CSI volume. Several PersistentVolumes and inline volumes can refer to the same one.
type Volume struct {
	// PersistentVolume has a CSI source.
	*corev1.PersistentVolume
	// Inline is true if the PersistentVolume is the translation of a pod's volume, and is not stored.
	Inline bool
}

// persistent returns the CSI volume of a PersistentVolume, or false for another type. The agent reports an
// in-tree volume that cannot be translated.
func persistent(pv *corev1.PersistentVolume) (Volume, bool) {
	pv, err := csimigration.PersistentVolume(pv)
	return Volume{PersistentVolume: pv}, err == nil && pv.Spec.CSI != nil && pv.Spec.CSI.Driver != volumebinding.LocalDriver
}

// inline returns the CSI volumes that replace a pod's in-tree volumes. Inline CSI volumes are never attached.
func inline(pod *corev1.Pod) []Volume {
	var volumes []Volume
	for i := range pod.Spec.Volumes {
		if pv, err := csimigration.InlineVolume(&pod.Spec.Volumes[i], pod.Namespace); err == nil && pv != nil {
			volumes = append(volumes, Volume{PersistentVolume: pv, Inline: true})
		}
	}
	return volumes
}

// ID returns the volume's name in a Node's status.
func (v Volume) ID() corev1.UniqueVolumeName {
	return volumebinding.UniqueName(v.Spec.CSI.Driver, v.Spec.CSI.VolumeHandle)
}

// exclusive reports whether the volume may be attached to only one node.
func (v Volume) exclusive() bool {
	return !slices.Contains(v.Spec.AccessModes, corev1.ReadWriteMany) && !slices.Contains(v.Spec.AccessModes, corev1.ReadOnlyMany)
}

func (v Volume) attachmentName(node string) string {
	return volumebinding.AttachmentName(v.Spec.CSI.Driver, v.Spec.CSI.VolumeHandle, node)
}

func (v Volume) attachment(node string) *storagev1.VolumeAttachment {
	source := storagev1.VolumeAttachmentSource{PersistentVolumeName: &v.Name}
	if v.Inline {
		source = storagev1.VolumeAttachmentSource{InlineVolumeSpec: &v.Spec}
	}
	return &storagev1.VolumeAttachment{
		Name: v.attachmentName(node), Annotations: map[string]string{volumeAnnotation: string(v.ID())},
		Spec: storagev1.VolumeAttachmentSpec{Attacher: v.Spec.CSI.Driver, NodeName: node, Source: source},
	}
}

// lockName does not depend on the node, so only one node's lock can exist.
func (v Volume) lockName() string { return fmt.Sprintf("volume-%x", sha256.Sum256([]byte(v.ID()))) }

// lock returns the Lease that reserves the volume for a node. The Lease does not expire.
func (v Volume) lock(node string) *coordinationv1.Lease {
	return &coordinationv1.Lease{
		Namespace: metav1.NamespaceSystem, Name: v.lockName(), Labels: map[string]string{lockLabel: "true"},
		Annotations: map[string]string{volumeAnnotation: string(v.ID()), attachmentAnnotation: v.attachmentName(node)},
		Spec:        coordinationv1.LeaseSpec{HolderIdentity: &node},
	}
}
