package transport

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/process/wait"
)

// The delay before resending an accepted snapshot doubles from the minimum to the maximum, which is about
// Raft's longest backoff.
const (
	minResendDelay = 100 * time.Millisecond
	maxResendDelay = 10 * time.Second
)

// snapshotBackoff delays repeated transfers of the same snapshot. A follower with a full disk rejects
// appends, the leader falls back to its snapshot, and the follower accepts that (skipSnapshot). Raft counts
// this as a success and resets its own backoff.
type snapshotBackoff struct {
	calling context.Context // ends when Raft shuts down
	last    sync.Map        // raft.ServerID → sentSnapshot
}

// sentSnapshot is the last snapshot that a follower has accepted.
type sentSnapshot struct {
	index uint64
	at    time.Time
	pause time.Duration // until it may be sent again
}

// InstallSnapshot sends a snapshot, after a delay if the follower has just accepted the same one. Heartbeats
// continue meanwhile.
func (t *Transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, data io.Reader) error {
	pause := minResendDelay
	found, _ := t.resends.last.Load(id)
	if last, ok := found.(sentSnapshot); ok && last.index == request.LastLogIndex {
		wait.Sleep(t.resends.calling, last.pause-time.Since(last.at))
		pause = min(2*last.pause, maxResendDelay)
	}
	err := t.NetworkTransport.InstallSnapshot(id, target, request, response, data)
	if err == nil && response.Success {
		t.resends.last.Store(id, sentSnapshot{request.LastLogIndex, time.Now(), pause})
	}
	return err
}
