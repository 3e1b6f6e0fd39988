package diagnosis

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/metakey"
)

// isReplaced reports whether an in-place restore has set a volume aside after the loss of its data.
func isReplaced(pv *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) bool {
	isCopy := claim.Annotations[metakey.RestoreCopyOf] != ""
	return isCopy && localvolume.MomentOf(pv) != nil && localvolume.PolicyOf(pv.Annotations).SkipBackup
}
