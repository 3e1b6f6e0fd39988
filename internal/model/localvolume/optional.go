package localvolume

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AnnotationLengthened is the interval at which the primary updates an optional standby, if the usual interval would
// slow the pods down. It needs feature level 7.
const AnnotationLengthened = "muster.io/standby-lengthened"

// LengthenedInterval returns the value of AnnotationLengthened, or 0.
func LengthenedInterval(annotations map[string]string) time.Duration {
	interval, _ := time.ParseDuration(annotations[AnnotationLengthened])
	return interval
}

// HasLastingData reports whether a volume is protected by default. claim is the volume's PVC, or nil. A volume that is
// deleted with its pod, or is excluded from backups, has no data that is worth a copy.
func HasLastingData(pv *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) bool {
	if claim == nil || claim.DeletionTimestamp != nil || pv.Status.Phase != corev1.VolumeBound {
		return false
	}
	owner := metav1.GetControllerOfNoCopy(claim)
	isEphemeral := owner != nil && owner.Kind == "Pod"
	return !isEphemeral && !PolicyOf(pv.Annotations).SkipBackup
}

// StandbyByDefault reports whether a local volume gets an optional standby.
func StandbyByDefault(pv *corev1.PersistentVolume, claim *corev1.PersistentVolumeClaim) bool {
	return HasLastingData(pv, claim) && !PolicyOf(pv.Annotations).NoStandby
}

// StandbyYields reports whether the node that keeps the optional standby of a PVC needs the copy's space.
func StandbyYields(claim *corev1.PersistentVolumeClaim) bool {
	return StandbyCondition(claim).Reason == ReasonYielding
}
