package volumes

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

// Holds finds the pods that Muster's own automation must not replace, because they keep a deleted PVC.
type Holds struct {
	claims  *informer.Informer[*corev1.PersistentVolumeClaim]
	volumes *informer.Informer[*corev1.PersistentVolume]
}

// NewHolds creates a Holds. Call it before the caches run, and declare that the controller reads PVCs and
// PersistentVolumes.
func NewHolds(caches *controller.Caches) Holds {
	return Holds{controller.Cache[*corev1.PersistentVolumeClaim](caches), controller.Cache[*corev1.PersistentVolume](caches)}
}

// Reason returns why one of the pods must stay, or "". The reason does not depend on the order of the pods.
func (h Holds) Reason(pods []*corev1.Pod) (reason string) {
	volume := func(name string) *corev1.PersistentVolume {
		found, _ := h.volumes.Get("", name)
		return found
	}
	for _, pod := range pods {
		if pod.DeletionTimestamp != nil {
			continue
		}
		claim := func(name string) *corev1.PersistentVolumeClaim {
			found, _ := h.claims.Get(pod.Namespace, name)
			return found
		}
		for _, held := range volumebinding.HeldBy(pod, claim, volume) {
			reason = max(reason, held.String())
		}
	}
	return reason
}
