package admission

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/volumebinding"
)

// checkPVCResize lets a PVC grow only if its StorageClass allows volume expansion.
func checkPVCResize(r *Request) error {
	claim := r.Object.(*corev1.PersistentVolumeClaim)
	old, ok := r.Old.(*corev1.PersistentVolumeClaim)
	if r.Operation != Update || !ok {
		return nil
	}
	before, now := old.Spec.Resources.Requests[corev1.ResourceStorage], claim.Spec.Resources.Requests[corev1.ResourceStorage]
	if now.Cmp(before) <= 0 {
		return nil
	}
	if old.Status.Phase != corev1.ClaimBound {
		return r.deny("Only bound persistent volume claims can be expanded")
	}
	class := &storagev1.StorageClass{}
	name := volumebinding.ClaimClass(claim)
	found, ok := r.View.Get("storageclasses.storage.k8s.io", "", name)
	if ok && name == volumebinding.ClaimClass(old) {
		if err := class.Unmarshal(found.Value); err != nil {
			return fmt.Errorf("decode storage class: %w", err)
		}
	}
	if !ptr.Deref(class.AllowVolumeExpansion, false) {
		return r.deny("only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize")
	}
	return nil
}
