package volumeclient

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

// backupLookupTimeout limits the search for a backup that is newer than a standby.
const backupLookupTimeout = 5 * time.Second

// NewestBackup returns the newest of a PVC's restore points that is an available backup, or nil.
func NewestBackup(listed *recoveryv1.ListPointsResponse) *recoveryv1.Point {
	for _, point := range listed.GetPoints() { // The newest is first.
		if point.GetSource() == recoveryv1.Source_SOURCE_BACKUP && point.GetUnavailable() == "" {
			return point
		}
	}
	return nil
}

// HasLaterData reports whether a backup, which may be nil, has writes that a standby of the time copied lacks. The time of an
// idle volume's standby lags behind, so a slightly newer backup counts only if the volume is busy enough for a lengthened interval.
func HasLaterData(backup *recoveryv1.Point, pv *corev1.PersistentVolume, copied time.Time) bool {
	if backup == nil {
		return false
	}
	if localvolume.LengthenedInterval(pv.Annotations) == 0 {
		copied = copied.Add(localvolume.StaleAfter(pv.Annotations))
	}
	return backup.GetTime().AsTime().After(copied)
}
