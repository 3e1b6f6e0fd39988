package heartbeat

import (
	"errors"
	"sync"
	"time"
)

var (
	errChanged  = errors.New("the Lease has changed")
	errReleased = errors.New("the Lease is being released")
)

// timer measures, on this server's monotonic clock, how long the holder of one Lease has been silent.
type timer struct {
	mu sync.Mutex
	// revision is the latest revision of the Lease, and seen is when this server first saw it.
	revision uint64
	seen     time.Time
	// heard is the time of the last heartbeat, or seen if that is later.
	heard time.Time
	// expired is set once this server has decided to release the revision.
	expired bool
}

// record notes a heartbeat for a revision, which this server may not have seen yet.
func (t *timer) record(revision uint64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.expired && t.revision == revision {
		return errReleased
	}
	t.heard = time.Now()
	return nil
}

// left returns the time until a revision expires. Once that is 0, the revision gets no more heartbeats.
func (t *timer) left(revision uint64, timeout time.Duration) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if t.revision != revision {
		t.revision, t.seen, t.heard, t.expired = revision, now, now, false
	}
	left := timeout - now.Sub(t.heard)
	t.expired = t.expired || left <= 0
	if t.expired {
		return 0
	}
	return left
}

// age returns how long this server has known a revision.
func (t *timer) age(revision uint64) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.revision != revision {
		return 0
	}
	return time.Since(t.seen)
}
