package replica

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/process/tick"
)

// limitLogSize lowers Raft's snapshot threshold and trailing entries while entries are large. Raft only counts
// entries, so full batches would leave gigabytes of log for a restart to verify and replay.
func (r *Replica) limitLogSize(ctx context.Context) error {
	t, logs := r.config.Timing, r.storage.logs
	for !r.config.InMemory && tick.Wait(ctx, t.SnapshotInterval/3) {
		last := r.raft.LastIndex()
		threshold := logs.EntriesToReach(t.SnapshotBytes, last, t.SnapshotThreshold)
		trailing := logs.EntriesToReach(2*t.SnapshotBytes, last, t.TrailingLogs)
		r.latency.configure(func(c *raft.Config) { c.SnapshotThreshold, c.TrailingLogs = threshold, trailing })
	}
	return nil
}
