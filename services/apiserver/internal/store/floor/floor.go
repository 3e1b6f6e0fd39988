// Package floor keeps a server from serving until its cluster is at level.Floor or higher, and its state is migrated.
// No other code then needs to know a lower feature level. Until then, the server only takes part in Raft.
package floor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/process/wait"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// raiseTimeout limits one attempt to raise the level, so that its cause is reported.
	raiseTimeout = 10 * time.Second
	// retryInterval follows a failed attempt.
	retryInterval = time.Second
)

// Replica is a member whose reads and writes wait until the server may serve. The embedded member does not wait, and is
// for the migration and for changes of the membership.
type Replica struct {
	*replica.Replica

	migrate func(context.Context, state.View) error
	// ended is closed when isMigrated is set, or when the member stops before that.
	ended      chan struct{}
	isMigrated atomic.Bool
	obstacle   atomic.Pointer[error]
}

// New wraps a member. Run calls migrate with a current view at the floor or above, until a call succeeds.
func New(member *replica.Replica, migrate func(context.Context, state.View) error) *Replica {
	return &Replica{Replica: member, migrate: migrate, ended: make(chan struct{})}
}

// Run runs the member, and brings its cluster to the floor.
func (r *Replica) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var climbing sync.WaitGroup
	defer climbing.Wait()
	defer cancel()
	climbing.Go(func() { r.climb(ctx) })
	return r.Replica.Run(ctx)
}

func (r *Replica) climb(ctx context.Context) {
	defer close(r.ended)
	for {
		view, err := r.Replica.Read(ctx)
		if err != nil {
			return // A read fails only when the member stops.
		}
		err = r.attempt(ctx, view)
		if err == nil {
			r.isMigrated.Store(true)
			return
		}
		r.obstacle.Store(&err)
		if !wait.Sleep(ctx, retryInterval) {
			return
		}
	}
}

func (r *Replica) attempt(ctx context.Context, view state.View) (err error) {
	if from := view.Level(); from < level.Floor {
		view, err = r.raise(ctx)
		if err != nil {
			return fmt.Errorf("the cluster is at feature level %d, and this version serves only from level %d on: %w", from, level.Floor, err)
		}
	}
	if err := r.migrate(ctx, view); err != nil {
		return fmt.Errorf("migrate the data of an older release: %w", err)
	}
	return nil
}

// raise goes no higher than the floor, so that the cluster can still return to the floor's release.
func (r *Replica) raise(ctx context.Context) (state.View, error) {
	ctx, cancel := context.WithTimeout(ctx, raiseTimeout)
	defer cancel()
	if _, err := r.RaiseLevel(ctx, level.Floor); err != nil {
		return state.View{}, err
	}
	return r.Replica.Read(ctx)
}

// isServing does not wait for Run above the floor, where the state is always migrated.
func (r *Replica) isServing() bool {
	return r.isMigrated.Load() || r.Store().View().Level() > level.Floor
}

// Obstacle returns why the server has a quorum but does not serve, or nil.
func (r *Replica) Obstacle() error {
	last := r.obstacle.Load()
	if last == nil || r.isServing() {
		return nil
	}
	return *last
}

// AwaitFloor waits until this server's own state is at the floor, which needs no quorum if its snapshot is. It is for work
// that does not read or write through the replica, and returns false if ctx ends first.
func (r *Replica) AwaitFloor(ctx context.Context) bool {
	return r.Store().View().Level() >= level.Floor || r.await(ctx) == nil
}

// await returns the errors that the member returns without a leader, so that callers need no other handling.
func (r *Replica) await(ctx context.Context) error {
	if r.isServing() {
		return nil
	}
	if !wait.For(ctx, r.ended, wait.Forever) {
		if obstacle := r.Obstacle(); obstacle != nil {
			return notServing{obstacle, context.Cause(ctx)}
		}
		return fmt.Errorf("%w: %w", replica.ErrNoLeader, context.Cause(ctx))
	}
	if !r.isServing() {
		return replica.ErrStopped
	}
	return nil
}

// notServing reads as its obstacle, and is also the reason why the caller's context has ended.
type notServing struct{ obstacle, ended error }

func (e notServing) Error() string { return e.obstacle.Error() }
func (e notServing) Unwrap() error { return errors.Join(replica.ErrNoLeader, e.ended) }

// Read is the member's Read, once the server serves.
func (r *Replica) Read(ctx context.Context) (state.View, error) {
	if err := r.await(ctx); err != nil {
		return state.View{}, fmt.Errorf("read: %w", err)
	}
	return r.Replica.Read(ctx)
}

// ReadNow is the member's ReadNow, once the server serves.
func (r *Replica) ReadNow() (state.View, bool) {
	if !r.isServing() {
		return state.View{}, false
	}
	return r.Replica.ReadNow()
}

// WaitReady is the member's WaitReady, once the server serves.
func (r *Replica) WaitReady(ctx context.Context) error {
	if err := r.await(ctx); err != nil {
		return fmt.Errorf("wait until ready: %w", err)
	}
	return r.Replica.WaitReady(ctx)
}

// Apply is the member's Apply, once the server serves.
func (r *Replica) Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error) {
	if err := r.await(ctx); err != nil {
		return nil, err
	}
	return r.Replica.Apply(ctx, tx)
}

// ApplyAll is the member's ApplyAll, once the server serves.
func (r *Replica) ApplyAll(ctx context.Context, transactions []*storev1.Transaction) []replica.Outcome {
	if err := r.await(ctx); err != nil {
		return slices.Repeat([]replica.Outcome{{Err: err}}, len(transactions))
	}
	return r.Replica.ApplyAll(ctx, transactions)
}

// IsLeader reports whether this server leads and serves, so that the leader's controllers wait too.
func (r *Replica) IsLeader() bool { return r.isServing() && r.Replica.IsLeader() }
