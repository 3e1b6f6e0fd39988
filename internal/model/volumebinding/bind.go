package volumebinding

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/csimigration"
)

// yes is the value of annotations whose presence is all that matters.
const yes = "yes"

// preResizeCapacity is the external resizer's annotation on a volume whose file system has not been expanded
// yet. A new PVC reports that size, so that the node completes the expansion.
const preResizeCapacity = "volume.alpha.kubernetes.io/pre-resize-capacity"

// Bind returns copies of a PVC and a PersistentVolume that are bound to each other, with the annotations that
// Kubernetes' controllers and tools expect.
func Bind(claim *corev1.PersistentVolumeClaim, volume *corev1.PersistentVolume) (*corev1.PersistentVolumeClaim, *corev1.PersistentVolume) {
	claim, volume = claim.DeepCopy(), volume.DeepCopy()
	if claim.Spec.VolumeName == "" {
		metav1.SetMetaDataAnnotation(&claim.ObjectMeta, AnnotationBoundByController, yes)
	}
	if !ClaimedBy(volume, claim) {
		metav1.SetMetaDataAnnotation(&volume.ObjectMeta, AnnotationBoundByController, yes)
	}
	metav1.SetMetaDataAnnotation(&claim.ObjectMeta, AnnotationBindCompleted, yes)
	claim.Spec.VolumeName = volume.Name
	claim.Status.AccessModes = slices.Clone(volume.Spec.AccessModes)
	if claim.Status.Phase != corev1.ClaimBound { // Later the capacities may differ, during an expansion.
		claim.Status.Phase = corev1.ClaimBound
		claim.Status.Capacity = maps.Clone(volume.Spec.Capacity)
		if size, err := bounded.Quantity(volume.Annotations[preResizeCapacity]); err == nil {
			claim.Status.Capacity = corev1.ResourceList{corev1.ResourceStorage: size}
		}
		claim.Status.CurrentVolumeAttributesClassName = volume.Spec.VolumeAttributesClassName
	}
	volume.Spec.ClaimRef = reference(claim)
	volume.Status.Phase, volume.Status.Reason, volume.Status.Message = corev1.VolumeBound, "", ""
	return claim, volume
}

func reference(claim *corev1.PersistentVolumeClaim) *corev1.ObjectReference {
	return &corev1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolumeClaim",
		Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID, ResourceVersion: claim.ResourceVersion}
}

// Provisioned returns a copy of the PVC that is annotated with its provisioner and, unless node is empty, the
// selected node. External provisioners wait for these annotations. An in-tree provisioner is replaced by its CSI
// driver.
func Provisioned(claim *corev1.PersistentVolumeClaim, provisioner, node string) *corev1.PersistentVolumeClaim {
	claim, provisioner = claim.DeepCopy(), csimigration.Driver(provisioner)
	metav1.SetMetaDataAnnotation(&claim.ObjectMeta, AnnotationProvisioner, provisioner)
	metav1.SetMetaDataAnnotation(&claim.ObjectMeta, AnnotationBetaProvisioner, provisioner)
	if node != "" {
		metav1.SetMetaDataAnnotation(&claim.ObjectMeta, AnnotationSelectedNode, node)
	}
	return claim
}

// Bound reports whether the PVC is bound.
func Bound(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Spec.VolumeName != "" && claim.Status.Phase == corev1.ClaimBound
}
