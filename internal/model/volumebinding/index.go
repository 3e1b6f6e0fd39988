package volumebinding

import (
	corev1 "k8s.io/api/core/v1"
)

// OfferedTo returns the index keys under which PVCs find an unbound volume: its StorageClass, and the PVC
// that it is reserved for, whatever that PVC's class.
func OfferedTo(volume *corev1.PersistentVolume) []string {
	if ref := volume.Spec.ClaimRef; ref != nil {
		return []string{VolumeClass(volume), ref.Namespace + "/" + ref.Name}
	}
	return []string{VolumeClass(volume)}
}

// Offers returns the keys of OfferedTo that a PVC looks up. They cannot collide, because class names have no
// slash.
func Offers(claim *corev1.PersistentVolumeClaim) []string {
	return []string{ClaimClass(claim), claim.Namespace + "/" + claim.Name}
}
