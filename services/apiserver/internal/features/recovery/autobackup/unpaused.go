package autobackup

import (
	"errors"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/restic/remote"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// consistentAge is for how long a consistent backup is preferred to a newer backup without a pause.
const consistentAge = 24 * time.Hour

// maySkipPause reports whether a batch whose backup has failed is tried again without pausing its pods. A batch of
// several groups is not, because the second pass may find that only one of the groups is busy.
func maySkipPause(view state.View, b batch, records []volumeRecord, failure error) bool {
	if !errors.Is(failure, remote.ErrTooBusy) || b.divisible || b.needsPause || view.Level() < level.DefaultProtection {
		return false
	}
	for i, r := range records {
		hasNoData := b.volumes[i].unused && r.Snapshot == ""
		if !hasNoData && (r.Unpaused || time.Since(r.Taken) >= consistentAge) {
			return true
		}
	}
	return false
}

// setSnapshot replaces the record's snapshot. The newest consistent snapshot stays named, and so is not pruned.
func (v *volumeRecord) setSnapshot(result remote.Result) {
	switch {
	case !result.Unpaused:
		v.ConsistentSnapshot = ""
	case !v.Unpaused:
		v.ConsistentSnapshot = v.Snapshot
	}
	v.Unpaused = result.Unpaused
	v.Snapshot = result.Snapshot.ID.String()
	v.Size = result.Total.Bytes
}
