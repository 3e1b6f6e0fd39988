package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/process/wait"
)

// leaderTracker follows the current leader and notifies waiters of changes.
type leaderTracker struct {
	raft     *raft.Raft
	self     Member
	observed chan raft.Observation
	observer *raft.Observer
	// readyTerm is the term in which this member, as leader, applied an entry of its own. Only then has it
	// applied everything that earlier leaders committed.
	readyTerm atomic.Uint64

	mu      sync.Mutex
	changed chan struct{}
}

func newLeaderTracker(r *raft.Raft, self Member) *leaderTracker {
	l := &leaderTracker{raft: r, self: self, observed: make(chan raft.Observation, 16), changed: make(chan struct{})}
	// Observations that overflow the channel are dropped. Any one of them makes run read the current state.
	l.observer = raft.NewObserver(l.observed, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	r.RegisterObserver(l.observer)
	return l
}

func (l *leaderTracker) close() { l.raft.DeregisterObserver(l.observer) }

// run watches for leader changes, and calls prove when this member becomes leader.
func (l *leaderTracker) run(ctx context.Context, prove func(context.Context) bool) error {
	for {
		retry := time.Duration(0)
		if l.raft.State() == raft.Leader && !l.ready() {
			term := l.raft.CurrentTerm()
			if prove(ctx) && l.raft.CurrentTerm() == term {
				l.readyTerm.Store(term)
			} else {
				retry = 20 * time.Millisecond
			}
		}
		l.notify()
		if retry > 0 {
			wait.Sleep(ctx, retry)
			if ctx.Err() != nil {
				return nil
			}
			continue
		}
		select {
		case <-l.observed:
		case <-ctx.Done():
			return nil
		}
	}
}

// ready reports whether this member is the leader and has applied all entries of earlier terms.
func (l *leaderTracker) ready() bool {
	return l.raft.State() == raft.Leader && l.readyTerm.Load() == l.raft.CurrentTerm()
}

func (l *leaderTracker) notify() {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.changed)
	l.changed = make(chan struct{})
}

// change returns a channel that is closed when the leader may have changed.
func (l *leaderTracker) change() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changed
}

// current returns the known leader, or empty strings. Raft handles heartbeats outside its main loop, so a late heartbeat of
// the former leader can overwrite a new leader's record of itself, and nothing corrects that record during the term.
func (l *leaderTracker) current() (id, address string) {
	if l.raft.State() == raft.Leader {
		return l.self.ID, l.self.Address
	}
	knownAddress, knownID := l.raft.LeaderWithID()
	return string(knownID), string(knownAddress)
}

// address returns the leader's address, or "" if no leader is known.
func (l *leaderTracker) address() string {
	_, address := l.current()
	return address
}

// waitForOther waits until the leader is no longer at address.
func (l *leaderTracker) waitForOther(ctx context.Context, address string) {
	for {
		changed := l.change()
		if l.address() != address {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// attemptContext returns a context for one attempt to reach the leader. It ends after limit or when the
// leader changes.
func (l *leaderTracker) attemptContext(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	was := l.address()
	go func() {
		l.waitForOther(ctx, was)
		cancel()
	}()
	return ctx, cancel
}
