package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Read returns a view that contains every write acknowledged by any member before the call. It retries until
// ctx ends, and then returns ErrNoLeader.
func (r *Replica) Read(ctx context.Context) (state.View, error) {
	err := r.waitJoined(ctx)
	var index uint64
	if err == nil {
		index, err = r.indexToRead(ctx)
	}
	if err == nil {
		err = r.fsm.wait(ctx, index)
	}
	switch {
	case errors.Is(err, ErrStopped):
		return state.View{}, fmt.Errorf("read: %w", err)
	case err != nil:
		return state.View{}, fmt.Errorf("read: %w: %w", ErrNoLeader, err)
	}
	return r.config.Store.View(), nil
}

// indexToRead returns the index that must be applied before a read. The leader confirms its leadership
// directly; other members share a read index request.
func (r *Replica) indexToRead(ctx context.Context) (uint64, error) {
	if r.IsLeader() {
		if index, err := r.confirmed(ctx); err == nil {
			return index, nil
		}
	}
	return r.reads.index(ctx)
}

// WaitReady returns once the member has found a leader and applied everything committed up to then.
func (r *Replica) WaitReady(ctx context.Context) error {
	if _, err := r.Read(ctx); err != nil {
		return fmt.Errorf("wait until ready: %w", err)
	}
	return nil
}

// indexBatcher lets concurrent callers share one request for an index.
type indexBatcher struct {
	// fetch gets the index. All callers that share the request get its error.
	fetch   func(context.Context) (uint64, error)
	wake    chan struct{}
	stopped chan struct{}

	mu   sync.Mutex
	next *indexRequest // not yet started, so new callers may join it
}

// indexRequest is one call of fetch. Its result is valid for callers that arrived before it started.
type indexRequest struct {
	done  chan struct{} // closed when index or err is set
	index uint64
	err   error
}

func newIndexBatcher(question func(context.Context) (uint64, error)) *indexBatcher {
	return &indexBatcher{fetch: question, wake: make(chan struct{}, 1), stopped: make(chan struct{})}
}

// index returns an index that was fetched after the call began.
func (q *indexBatcher) index(ctx context.Context) (uint64, error) {
	q.mu.Lock()
	if q.next == nil {
		q.next = &indexRequest{done: make(chan struct{})}
		wait.Notify(q.wake)
	}
	mine := q.next
	q.mu.Unlock()
	select {
	case <-mine.done:
		return mine.index, mine.err
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	case <-q.stopped:
		return 0, ErrStopped
	}
}

func (q *indexBatcher) run(ctx context.Context) error {
	defer close(q.stopped)
	for {
		select {
		case <-q.wake:
		case <-ctx.Done():
			return nil
		}
		q.mu.Lock()
		current := q.next
		q.next = nil
		q.mu.Unlock()
		current.index, current.err = q.fetch(ctx)
		if ctx.Err() != nil {
			return nil
		}
		close(current.done)
	}
}

// readIndex requests a read index from the leader until it gets one.
func (r *Replica) readIndex(ctx context.Context) (uint64, error) {
	for {
		changed := r.leaders.change()
		ask := r.forwarder.readIndex
		if r.IsLeader() {
			ask = r.confirmed
		}
		index, err := ask(ctx)
		if err == nil || ctx.Err() != nil {
			return index, err
		}
		r.config.Logger.Debug("retrying read index request", "error", err)
		wait.For(ctx, changed, retryDelay)
	}
}

// confirmed confirms this member's leadership, and returns the index of a command that covers everything
// committed before the call.
//
// It is a command's index rather than the last entry's, because the FSM does not see Raft's own entries.
func (r *Replica) confirmed(ctx context.Context) (uint64, error) {
	committed, err := r.confirmations.index(ctx)
	if err != nil {
		return 0, err
	}
	if err := r.fsm.wait(ctx, committed); err != nil {
		return 0, err
	}
	return r.config.Store.View().Index(), nil
}

// confirm returns the commit index at the time of the call, once leadership is confirmed. The applied index
// would be too low: a follower may already have applied and served more than the leader.
func (r *Replica) confirm(ctx context.Context) (uint64, error) {
	term := r.raft.CurrentTerm()
	if !r.leaders.ready() {
		return 0, errNotLeader
	}
	committed := r.raft.CommitIndex()
	if err := r.verify(ctx); err != nil {
		return 0, err
	}
	if !r.leaders.ready() || r.raft.CurrentTerm() != term {
		return 0, errNotLeader
	}
	return committed, nil
}

// verify returns once it is certain that no later term had a leader at the time of the call.
func (r *Replica) verify(ctx context.Context) error {
	voters := r.voters()
	if len(voters) == 1 && voters[0].ID == r.config.ID {
		return nil // No election succeeds without this vote, and the caller checks the term.
	}
	asked := r.transport.Acks.Next()
	verification := r.raft.VerifyLeader()
	endWithRaft(verification, r.halted)
	switch err := verification.Error(); {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost):
		return fmt.Errorf("%w: %w", errNotLeader, err)
	case err != nil:
		return fmt.Errorf("verify leader: %w", err)
	}
	// Raft may have counted responses to older requests. The responses to this round of heartbeats follow
	// soon.
	if err := r.acknowledged(ctx, voters, asked); err != nil {
		return fmt.Errorf("%w: %w", errNotLeader, err)
	}
	return nil
}

// acknowledged waits until a quorum of voters has acknowledged a request sent after since.
func (r *Replica) acknowledged(ctx context.Context, voters []Member, since uint64) error {
	ctx, cancel := context.WithTimeout(ctx, r.latency.timeout(r.config.Timing.Heartbeat))
	defer cancel()
	var others []raft.ServerID
	for _, m := range voters {
		if m.ID != r.config.ID {
			others = append(others, raft.ServerID(m.ID))
		}
	}
	enough := len(voters)/2 + 1
	if len(others) < len(voters) {
		enough-- // this member counts too
	}
	return r.transport.Acks.Wait(ctx, others, enough, since)
}
