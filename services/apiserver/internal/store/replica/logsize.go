package replica

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/process/tick"
)

// On a full disk without a spare segment, these limit both the snapshot threshold and the trailing entries.
const fullDiskEntries, fullDiskBytes = 128, 2 << 20

// limitLogSize lowers Raft's snapshot threshold and trailing entries while entries are large. Raft only counts
// entries, so full batches would leave gigabytes of log for a restart to verify and replay. On a full disk, it
// lowers them until a compaction has yielded the next spare segment.
func (r *Replica) limitLogSize(ctx context.Context) error {
	t, logs := r.config.Timing, r.storage.logs
	for !r.config.InMemory && tick.Wait(ctx, t.SnapshotInterval/3) {
		last := r.raft.LastIndex()
		threshold := logs.EntriesToReach(t.SnapshotBytes, last, t.SnapshotThreshold)
		trailing := logs.EntriesToReach(2*t.SnapshotBytes, last, t.TrailingLogs)
		if r.diskReserve.full.Load() && logs.LacksSpare() {
			few := logs.EntriesToReach(fullDiskBytes, last, fullDiskEntries)
			threshold = min(threshold, few)
			trailing = min(trailing, few)
		}
		r.latency.configure(func(c *raft.Config) { c.SnapshotThreshold, c.TrailingLogs = threshold, trailing })
	}
	return nil
}
