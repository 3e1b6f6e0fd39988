package volumebinding

import (
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"
)

// ClaimClass returns the name of a PVC's StorageClass, or "".
func ClaimClass(claim *corev1.PersistentVolumeClaim) string {
	return className(claim.Annotations, ptr.Deref(claim.Spec.StorageClassName, ""))
}

// VolumeClass returns the name of a volume's StorageClass, or "".
func VolumeClass(volume *corev1.PersistentVolume) string {
	return className(volume.Annotations, volume.Spec.StorageClassName)
}

// className gives the deprecated annotation precedence over the field, even if the annotation is empty.
func className(annotations map[string]string, field string) string {
	if name, ok := annotations[corev1.BetaStorageClassAnnotation]; ok {
		return name
	}
	return field
}

// HasClass reports whether a PVC specifies its StorageClass. An empty name also prevents the default.
func HasClass(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Spec.StorageClassName != nil || metav1.HasAnnotation(claim.ObjectMeta, corev1.BetaStorageClassAnnotation)
}

// HasSelectedNode reports whether the scheduler has chosen the node for a PVC's new volume.
func HasSelectedNode(claim *corev1.PersistentVolumeClaim) bool {
	return metav1.HasAnnotation(claim.ObjectMeta, AnnotationSelectedNode)
}

// ClaimedBy reports whether a volume's claimRef refers to the PVC. The claimRef of a pre-bound volume may lack the UID.
func ClaimedBy(volume *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) bool {
	ref := volume.Spec.ClaimRef
	return ref != nil && ref.Namespace == claim.Namespace && ref.Name == claim.Name && (ref.UID == "" || ref.UID == claim.UID)
}

// AccessModesMatch reports whether the volume has every access mode that the PVC requests.
func AccessModesMatch(claim *corev1.PersistentVolumeClaim, volume *corev1.PersistentVolume) bool {
	return !slices.ContainsFunc(claim.Spec.AccessModes, func(mode corev1.PersistentVolumeAccessMode) bool {
		return !slices.Contains(volume.Spec.AccessModes, mode)
	})
}

// VolumeModesMatch reports whether both are file systems, or both are block devices.
func VolumeModesMatch(claim *corev1.PersistentVolumeClaim, volume *corev1.PersistentVolume) bool {
	return ptr.Deref(claim.Spec.VolumeMode, corev1.PersistentVolumeFilesystem) == ptr.Deref(volume.Spec.VolumeMode, corev1.PersistentVolumeFilesystem)
}

var errNodeAffinity = errors.New("no matching NodeSelectorTerms")

// CheckNodeAffinity returns an error unless a node with the given labels can use the volume.
func CheckNodeAffinity(volume *corev1.PersistentVolume, nodeLabels map[string]string) error {
	affinity := volume.Spec.NodeAffinity
	if affinity == nil || affinity.Required == nil {
		return nil
	}
	ok, err := nodeaffinity.NewLazyErrorNodeSelector(affinity.Required).Match(&corev1.Node{Labels: nodeLabels})
	if !ok && err == nil {
		return errNodeAffinity
	}
	return err
}

// satisfies checks the requirements that apply even to a pre-bound volume.
func satisfies(volume *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) bool {
	return volume.DeletionTimestamp == nil && VolumeModesMatch(claim, volume) &&
		!smaller(volume.Spec.Capacity, claim.Spec.Resources.Requests) &&
		ptr.Deref(volume.Spec.VolumeAttributesClassName, "") == ptr.Deref(claim.Spec.VolumeAttributesClassName, "")
}

func smaller(a, b corev1.ResourceList) bool {
	size := a[corev1.ResourceStorage]
	return size.Cmp(b[corev1.ResourceStorage]) < 0
}

// PreBound returns the first volume that is reserved for the PVC and satisfies it, or nil.
func PreBound(claim *corev1.PersistentVolumeClaim, volumes []*corev1.PersistentVolume) *corev1.PersistentVolume {
	for _, v := range volumes {
		if ClaimedBy(v, claim) && satisfies(v, claim) {
			return v
		}
	}
	return nil
}

// BestMatch returns the smallest available volume that matches the PVC and is usable, or nil. If the PVC has a
// pre-bound volume, no other volume is considered. BestMatch fails if the PVC's selector is invalid.
func BestMatch(claim *corev1.PersistentVolumeClaim, volumes []*corev1.PersistentVolume, usable func(*corev1.PersistentVolume) bool) (best *corev1.PersistentVolume, err error) {
	selector := labels.Everything()
	if claim.Spec.Selector != nil {
		if selector, err = metav1.LabelSelectorAsSelector(claim.Spec.Selector); err != nil {
			return nil, fmt.Errorf("parse the selector of PVC %s/%s: %w", claim.Namespace, claim.Name, err)
		}
	}
	if v := PreBound(claim, volumes); v != nil {
		if usable(v) {
			best = v
		}
		return best, nil
	}
	class := ClaimClass(claim)
	for _, v := range volumes {
		if v.Spec.ClaimRef != nil || v.Status.Phase != corev1.VolumeAvailable || (best != nil && !smaller(v.Spec.Capacity, best.Spec.Capacity)) {
			continue
		}
		if VolumeClass(v) == class && satisfies(v, claim) && AccessModesMatch(claim, v) && selector.Matches(labels.Set(v.Labels)) && usable(v) {
			best = v
		}
	}
	return best, nil
}
