package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// TransferLeadership transfers leadership to the voter id, or to any responsive voter if id is empty, and
// returns the new leader. It retries until ctx ends, but fails immediately if the member cannot take over.
func (r *Replica) TransferLeadership(ctx context.Context, id string) (string, error) {
	was, _ := r.Leader()
	// A new leader at a later attempt may be the result of the first attempt.
	done := func() bool {
		now, _ := r.Leader()
		return id == "" && was != "" && now != "" && now != was
	}
	err := r.viaLeader(ctx,
		func(ctx context.Context) error {
			if done() {
				return nil
			}
			return r.transferLeadership(ctx, id)
		},
		func(ctx context.Context, leader clusterv1.ReplicaServiceClient) error {
			if done() {
				return nil
			}
			_, err := leader.HandOver(ctx, &clusterv1.HandOverRequest{Id: id})
			return err
		})
	if err != nil {
		return "", err
	}
	for {
		changed := r.leaders.change()
		if now, _ := r.Leader(); now != "" && (now == id || (id == "" && now != was)) {
			return now, nil
		}
		wait.For(ctx, changed, retryDelay)
		if ctx.Err() != nil {
			return "", fmt.Errorf("%w: %w", ErrNoLeader, context.Cause(ctx))
		}
	}
}

// transferLeadership runs on the leader.
func (r *Replica) transferLeadership(ctx context.Context, id string) error {
	if !r.IsLeader() {
		return errNotLeader
	}
	if id == r.config.ID {
		return nil
	}
	if id == "" {
		return r.transferToAny(ctx)
	}
	m, ok := r.member(id)
	switch {
	case !ok:
		return fmt.Errorf("%w: %s is not a member", errRejected, id)
	case !m.Voter:
		return fmt.Errorf("%w: %s is a non-voter and cannot be the leader", errRejected, id)
	case r.fetchStatuses(ctx, []Member{m})[id] == nil:
		// Raft would reject writes while it waits for this member.
		return fmt.Errorf("%w: %s does not respond", errRejected, id)
	}
	failpoint.Hit("replica/members/hand-over")
	return r.transferTargets.transferTo(r.raft, m)
}

// transferToAny tries each responsive voter. Raft alone might choose one that has just died.
func (r *Replica) transferToAny(ctx context.Context) error {
	silent := r.contacts.silences()
	others := slices.DeleteFunc(r.voters(), func(m Member) bool { return m.ID == r.config.ID || silent[m.ID] != nil })
	if len(others) == 0 {
		return fmt.Errorf("%w: no other voter is reachable", errRejected)
	}
	var errs []error
	for _, m := range others {
		err := r.transferLeadership(ctx, m.ID)
		if err == nil || errors.Is(err, errNotLeader) {
			return err
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// transferOnShutdown transfers leadership before this member stops, so that the cluster need not wait for a
// timeout.
func (r *Replica) transferOnShutdown() {
	err := r.transferLeadership(context.Background(), "")
	if err != nil && !errors.Is(err, errNotLeader) && len(r.voters()) > 1 {
		r.config.Logger.Warn("leadership transfer at shutdown failed", "error", err)
	}
}
