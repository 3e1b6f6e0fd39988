package localvolume

import (
	"cmp"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// The reasons for which ConditionStandby is false.
const (
	// ReasonNoCopy means that the first copy is in progress.
	ReasonNoCopy = "NoCopy"
	// ReasonCopyLost means that the standby had a copy, and receives a new one.
	ReasonCopyLost = "CopyLost"
	// ReasonDiskFull means that the first copy does not fit.
	ReasonDiskFull = "DiskFull"
	// ReasonDiskFailed means that the standby's file system returns I/O errors, or has become read-only.
	ReasonDiskFailed = "DiskFailed"
)

// ReasonYielding is a reason for which ConditionStandby is true. The node has a complete copy, but needs its space.
const ReasonYielding = "Yielding"

// StandbyCondition returns a PVC's ConditionStandby, or the zero value.
func StandbyCondition(claim *corev1.PersistentVolumeClaim) corev1.PersistentVolumeClaimCondition {
	for _, c := range claim.Status.Conditions {
		if c.Type == ConditionStandby {
			return c
		}
	}
	return corev1.PersistentVolumeClaimCondition{}
}

// StandbyLack returns the reason for which the standby of a PVC reports no complete copy, or "".
func StandbyLack(claim *corev1.PersistentVolumeClaim) string {
	if c := StandbyCondition(claim); c.Status == corev1.ConditionFalse {
		return c.Reason
	}
	return ""
}

// StandbyTime returns the latest time at which a PVC's volume equalled its standby copy. It is zero if the
// standby has reported no complete copy.
func StandbyTime(claim *corev1.PersistentVolumeClaim) time.Time {
	if c := StandbyCondition(claim); c.Status == corev1.ConditionTrue {
		return c.LastProbeTime.Time
	}
	return time.Time{}
}

// StaleAfter returns the age at which the standby copy of a volume with these annotations is stale. It allows for one
// missed update and a slow transfer. The dashboard has the same rule.
func StaleAfter(annotations map[string]string) time.Duration {
	interval := cmp.Or(PolicyOf(annotations).Interval, DefaultInterval)
	return 2*max(interval, LengthenedInterval(annotations)) + 3*time.Minute
}
