package replica

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/model/level"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

// RaiseLevel raises the feature level and returns the new level; 0 requests the highest level that all
// members support. An unreachable member counts with the level that it last announced. RaiseLevel retries
// until ctx ends, but fails immediately if a member does not support the level.
func (r *Replica) RaiseLevel(ctx context.Context, level uint32) (uint32, error) {
	var now uint32
	err := r.viaLeader(ctx,
		func(ctx context.Context) (err error) {
			now, err = r.raiseLevel(ctx, level)
			return err
		},
		func(ctx context.Context, leader clusterv1.ReplicaServiceClient) error {
			response, err := leader.RaiseLevel(ctx, &clusterv1.RaiseLevelRequest{Level: level})
			now = response.GetLevel()
			return err
		})
	if err != nil {
		return 0, fmt.Errorf("raise feature level: %w", err)
	}
	return now, nil
}

// raiseLevel runs on the leader. It holds configLock, so that no member without support for the new level can
// join meanwhile.
func (r *Replica) raiseLevel(ctx context.Context, level uint32) (uint32, error) {
	r.configLock.Lock()
	defer r.configLock.Unlock()
	if !r.leaders.ready() { // the applied level may be stale
		return 0, errNotLeader
	}
	supported, by := r.supported(ctx)
	present := r.config.Store.View().Level()
	if level == 0 {
		level = max(supported, present)
	}
	switch {
	case level <= present:
		return present, nil
	case level > supported:
		return 0, fmt.Errorf("%w: server %s supports feature levels up to %d: upgrade it first, or remove it if it is lost (`muster member remove %s`)", errRejected, by, supported, by)
	}
	if err := r.config.BeforeRaise(ctx, level); err != nil {
		if ctx.Err() != nil || !r.IsLeader() {
			return 0, err // The next attempt continues the work.
		}
		return 0, fmt.Errorf("%w: %w", errRejected, err)
	}
	if err := r.pending.raise(&storev1.Raise{Level: level, Version: r.config.Version}); err != nil {
		return 0, err
	}
	r.config.Logger.Info("feature level raised", "from", present, "to", level)
	return r.config.Store.View().Level(), nil
}

// supported returns the highest level that all members support, and a member that limits it.
func (r *Replica) supported(ctx context.Context) (lowest uint32, by string) {
	members, view := r.Members(), r.config.Store.View()
	found := r.fetchStatuses(ctx, members)
	for _, m := range members {
		announced := r.config.Announced(view, m.ID)
		if status := found[m.ID]; status != nil {
			announced = status.GetLevel()
		}
		announced = max(announced, level.First)
		if lowest == 0 || announced < lowest {
			lowest, by = announced, m.ID
		}
	}
	return lowest, by
}

// raise appends an entry that raises the level, and waits for its outcome. It takes no context, because the
// caller must not admit members while the level is uncertain.
func (o *pendingEntries) raise(to *storev1.Raise) error {
	raised := make(chan error, 1)
	o.append(datadir.EncodeRaise(to), func(_ []*storev1.Result, _ uint64, err error) { raised <- err })
	select {
	case err := <-raised:
		return err
	case <-o.halted:
		return raft.ErrRaftShutdown
	}
}

// establishLeadership applies an entry of the new leader's term, after which all earlier commits are applied.
// In a new cluster, that entry raises the feature level to the maximum.
func (r *Replica) establishLeadership(ctx context.Context) bool {
	if r.bootstrapping() {
		return r.pending.raise(&storev1.Raise{Level: r.config.Store.Supports(), Version: r.config.Version}) == nil
	}
	return r.pending.applyNoop(ctx)
}

// bootstrapping reports whether this member is a new cluster that has not raised its level yet. Nothing may
// be stored before that. An empty state alone does not prove a new cluster: its log may not be applied yet.
func (r *Replica) bootstrapping() bool {
	if !r.openedEmpty {
		return false
	}
	if view := r.config.Store.View(); view.Index() != 0 || view.Level() >= r.config.Store.Supports() {
		return false
	}
	members := r.Members()
	return len(members) == 1 && members[0].ID == r.config.ID
}
