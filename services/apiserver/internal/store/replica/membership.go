package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/transport"
)

// errRejected marks errors that a retry cannot fix.
var errRejected = errors.New("rejected")

// leaderRejection is errRejected on a follower, and reads as it does on the leader.
type leaderRejection string

func (r leaderRejection) Error() string { return string(r) }
func (leaderRejection) Unwrap() error   { return errRejected }

// AddVoter adds a member, which must be running and reachable, or changes a member's address. It waits until
// the member has caught up. The member then votes; a second member votes only once a third has caught up.
// AddVoter retries until ctx ends.
func (r *Replica) AddVoter(ctx context.Context, id, address string) error {
	return r.add(ctx, &clusterv1.AddMemberRequest{Id: id, Address: address})
}

// AddNonvoter adds a member that never votes, or changes its address.
func (r *Replica) AddNonvoter(ctx context.Context, id, address string) error {
	return r.add(ctx, &clusterv1.AddMemberRequest{Id: id, Address: address, NonVoter: true})
}

// Promote makes a second member a voter without waiting for a third.
func (r *Replica) Promote(ctx context.Context, id string) error {
	m, ok := r.member(id)
	if !ok {
		return fmt.Errorf("promote member %s: %w: not a member", id, errRejected)
	}
	return r.add(ctx, &clusterv1.AddMemberRequest{Id: id, Address: m.Address, AsSecond: true})
}

func (r *Replica) add(ctx context.Context, request *clusterv1.AddMemberRequest) error {
	err := r.viaLeader(ctx,
		func(ctx context.Context) error { return r.addMember(ctx, request) },
		func(ctx context.Context, leader clusterv1.ReplicaServiceClient) error {
			_, err := leader.AddMember(ctx, request)
			return err
		})
	if err != nil {
		return fmt.Errorf("add member %s at %s: %w", request.GetId(), request.GetAddress(), err)
	}
	return nil
}

// RemoveServer removes a member; removing an unknown ID is not an error. It retries until ctx ends.
func (r *Replica) RemoveServer(ctx context.Context, id string) error {
	err := r.viaLeader(ctx,
		func(ctx context.Context) error { return r.removeServer(ctx, id) },
		func(ctx context.Context, leader clusterv1.ReplicaServiceClient) error {
			_, err := leader.RemoveMember(ctx, &clusterv1.RemoveMemberRequest{Id: id})
			return err
		})
	if err != nil {
		return fmt.Errorf("remove member %s: %w", id, err)
	}
	return nil
}

// viaLeader calls here on the leader and there on any other member, until the call succeeds or is rejected.
func (r *Replica) viaLeader(ctx context.Context, here func(context.Context) error, there func(context.Context, clusterv1.ReplicaServiceClient) error) error {
	for {
		changed := r.leaders.change()
		err := errNotLeader
		if r.IsLeader() {
			err = here(ctx)
		} else if leader := r.leaders.address(); leader != "" {
			var client clusterv1.ReplicaServiceClient
			if client, err = r.peers.client(leader); err == nil {
				bounded, cancel := r.leaders.attemptContext(ctx, transport.HandshakeTimeout+r.forwarder.attempt())
				err = there(bounded, client)
				cancel()
			}
		}
		switch {
		case err == nil, errors.Is(err, errRejected):
			return err
		case status.Code(err) == codes.FailedPrecondition:
			return leaderRejection(status.Convert(err).Message())
		}
		wait.For(ctx, changed, retryDelay)
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %w: %w", ErrNoLeader, err, context.Cause(ctx))
		}
	}
}

// addMember runs on the leader. An unreachable voter would still count towards the quorum and could cause its
// loss, so the member is probed first and votes only after it has caught up.
func (r *Replica) addMember(ctx context.Context, request *clusterv1.AddMemberRequest) error {
	if !r.IsLeader() {
		return errNotLeader
	}
	id, address := request.GetId(), request.GetAddress()
	known, present := r.member(id)
	if present && known.Voter && request.GetNonVoter() {
		return fmt.Errorf("%w: member %s is a voter: to make it a non-voter, remove it and join it again", errRejected, id)
	}
	if !present || known.Address != address {
		if err := r.addToConfiguration(ctx, id, address, known.Voter, present); err != nil {
			return err
		}
	}
	if known.Voter || request.GetNonVoter() {
		return r.waitConfigCommitted()
	}
	if request.GetAsSecond() {
		switch status := r.fetchStatuses(ctx, []Member{{ID: id, Address: address}})[id]; {
		case status == nil:
			return fmt.Errorf("%w: %s does not respond", errRejected, id)
		case status.GetNonVoter():
			return fmt.Errorf("%w: %s was started as a permanent non-voter", errRejected, id)
		}
		r.voterPolicy.force(id)
	}
	r.autopilot.trigger()
	return r.waitPromoted(ctx, id)
}

// addToConfiguration adds a new member as a non-voter, or changes the address of an existing member.
func (r *Replica) addToConfiguration(ctx context.Context, id, address string, votes, present bool) error {
	if err := r.validateMember(ctx, id, address); err != nil {
		return err
	}
	var status *clusterv1.StatusResponse
	if !present {
		var err error
		if status, err = r.statusAt(ctx, address, &clusterv1.StatusRequest{}); err != nil {
			return err
		}
	}
	add := r.raft.AddNonvoter
	if votes {
		add = r.raft.AddVoter
	}
	failpoint.Hit("replica/members/add")
	r.configLock.Lock()
	defer r.configLock.Unlock()
	if !present {
		if err := r.checkLevel(id, status); err != nil {
			return err
		}
	}
	err := r.waitConfigChange(add(raft.ServerID(id), raft.ServerAddress(address), 0, enqueueTimeout))
	failpoint.Hit("replica/members/added")
	return err
}

// checkLevel rejects a member that does not support the cluster's feature level. The caller holds configLock,
// so the level cannot change.
func (r *Replica) checkLevel(id string, status *clusterv1.StatusResponse) error {
	if !r.leaders.ready() { // the applied level may be stale
		return errNotLeader
	}
	if err := r.config.Store.View().Admits(id, status.GetLevel()); err != nil {
		return fmt.Errorf("%w: %w", errRejected, err)
	}
	return nil
}

// validateMember rejects an invalid new member or new address.
func (r *Replica) validateMember(ctx context.Context, id, address string) error {
	if id == "" || address == "" {
		return fmt.Errorf("%w: a member needs an ID and an address", errRejected)
	}
	for _, m := range r.Members() {
		switch {
		case m.ID != id && m.Address == address:
			return fmt.Errorf("%w: %s is the address of member %s", errRejected, address, m.ID)
		case m.ID == id && r.reachable(ctx, m.Address):
			return fmt.Errorf("%w: member %s is still running at %s: if that is the server that should move to %s, let it keep its address; otherwise give one of the two servers another name and data directory",
				errRejected, id, m.Address, address)
		}
	}
	if err := r.probe(ctx, address); err != nil {
		return fmt.Errorf("%w: the new member cannot be reached: %w", errRejected, err)
	}
	return nil
}

// probe returns an error unless a member accepts connections at address.
func (r *Replica) probe(ctx context.Context, address string) error {
	conn, err := r.dialer.Dial(ctx, address, transport.ProtocolRaft)
	if err != nil {
		return err
	}
	return conn.Close()
}

// reachable reports whether a member still responds at its old address. If so, it has not moved: two servers
// share a name, for example because an old copy of its data was started elsewhere.
func (r *Replica) reachable(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, r.latency.timeout(r.config.Timing.Attempt/2))
	defer cancel()
	return r.probe(ctx, address) == nil
}

// removeServer runs on the leader. A leader never removes itself; it transfers leadership and lets its
// successor do so. If it were partitioned before replicating its removal, its longer log would deny the
// others its vote, and hashicorp/raft 1.8.0 does not let a member campaign that is not a voter in its own
// log.
func (r *Replica) removeServer(ctx context.Context, id string) error {
	if !r.IsLeader() {
		return errNotLeader
	}
	voters := r.voters()
	if len(voters) == 1 && voters[0].ID == id {
		return fmt.Errorf("%w: it is the only voter", errRejected)
	}
	if id == r.config.ID {
		if err := r.transferToAny(ctx); err != nil {
			return fmt.Errorf("transfer leadership before removing the leader: %w", err)
		}
		return errNotLeader
	}
	r.configLock.Lock()
	defer r.configLock.Unlock()
	failpoint.Hit("replica/members/remove")
	err := r.waitConfigChange(r.raft.RemoveServer(raft.ServerID(id), 0, enqueueTimeout))
	failpoint.Hit("replica/members/removed")
	return err
}

func (r *Replica) waitConfigChange(future raft.IndexFuture) error {
	endWithRaft(future, r.halted)
	switch err := future.Error(); {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return fmt.Errorf("%w: %w", errNotLeader, err)
	default:
		return err
	}
}
