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

// StaleAfter is the age at which a standby copy is stale. It allows for one missed update and a slow transfer.
// The dashboard has the same rule.
func (p Policy) StaleAfter() time.Duration {
	return 2*cmp.Or(p.Interval, DefaultInterval) + 3*time.Minute
}
