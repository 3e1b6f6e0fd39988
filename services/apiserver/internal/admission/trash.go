package admission

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// mentionTrash tells a client that deletes a namespace or an unused PVC how to get the data back. The server cannot know
// whether the node will keep the data. Muster's own clients have their own report.
func mentionTrash(r *Request, manager string) {
	const format = "The data of %s goes to the trash of its node, unless that is disabled or the disk is short of space. " +
		"To bring it back, run `muster restore %s`"
	if manager == applyManager || manager == dashboardManager {
		return
	}
	switch obj := r.Old.(type) {
	case *corev1.PersistentVolumeClaim:
		if obj.DeletionTimestamp == nil && goesToTrash(r.View.Peek, obj) {
			r.Warn(fmt.Sprintf(format, "PersistentVolumeClaim "+obj.Name, "pvc/"+obj.Name+" -n "+obj.Namespace))
		}
	case *corev1.Namespace:
		for found := range r.View.List("persistentvolumeclaims", obj.Name) {
			if claim := decodeFound[corev1.PersistentVolumeClaim](found, true); claim != nil && goesToTrash(r.View.Peek, claim) {
				r.Warn(fmt.Sprintf(format, "each local volume", "namespace/"+obj.Name))
				return
			}
		}
	}
}

// Peek reads a stored object without making it a precondition.
type Peek func(resource, namespace, name string) (Found, bool)

// GoesToTrash reports whether the deletion of a PVC moves its data to the trash, unless the node has disabled its trash.
func GoesToTrash(peek Peek, namespace, name string) bool {
	claim := decodeFound[corev1.PersistentVolumeClaim](peek("persistentvolumeclaims", namespace, name))
	return claim != nil && goesToTrash(peek, claim)
}

func goesToTrash(peek Peek, claim *corev1.PersistentVolumeClaim) bool {
	pv := decodeFound[corev1.PersistentVolume](peek("persistentvolumes", "", claim.Spec.VolumeName))
	if pv == nil || volumebinding.LocalHost(pv) == "" || pv.Annotations[localvolume.AnnotationPath] == "" {
		return false
	}
	return pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete &&
		localvolume.TrashDays(pv.Annotations, localvolume.DefaultTrashDays) > 0
}
