package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// voterPolicy decides which caught-up members become voters. Two voters are worse than one, because losing
// either stops the cluster. A second member therefore serves as a non-voter until a third has caught up.
type voterPolicy struct {
	mu sync.Mutex
	// awaiting are the members that wait for a third, in the order in which they caught up.
	awaiting []string
	// forced are the members that an administrator has promoted explicitly.
	forced map[string]bool
}

func newVoterPolicy() *voterPolicy { return &voterPolicy{forced: map[string]bool{}} }

// choose returns the members to promote now, longest waiting first, and the members that start waiting.
func (e *voterPolicy) choose(voters int, caughtUp []string) (promote, begin []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	slices.Sort(caughtUp)
	before := slices.DeleteFunc(e.awaiting, func(id string) bool { return !slices.Contains(caughtUp, id) })
	caughtUp = append(slices.Clone(before), slices.DeleteFunc(slices.Clone(caughtUp), func(id string) bool { return slices.Contains(before, id) })...)
	e.awaiting = nil
	if voters != 1 || len(caughtUp) != 1 || e.forced[caughtUp[0]] {
		return caughtUp, nil
	}
	e.awaiting = caughtUp
	if len(before) == 0 {
		begin = caughtUp
	}
	return nil, begin
}

func (e *voterPolicy) clear() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.awaiting = nil
	clear(e.forced)
}

// force promotes a member once it has caught up, regardless of the number of voters.
func (e *voterPolicy) force(id string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.forced[id] = true
	e.awaiting = slices.DeleteFunc(e.awaiting, func(waiting string) bool { return waiting == id })
}

func (e *voterPolicy) waiting() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.awaiting)
}

// waitJoined blocks a future voter until it first votes, or until the leader reports that it is waiting for a
// third member. A joining server is thus ready only once it has every write acknowledged before it joined.
func (r *Replica) waitJoined(ctx context.Context) error {
	for !r.config.NonVoter && !r.joined.Load() {
		changed := r.membersChanged.Changed()
		m, ok := r.member(r.config.ID)
		if ok && (m.Voter || r.awaitsThird(ctx)) {
			if !r.joined.Swap(true) && !m.Voter {
				r.config.Logger.Info("this server serves requests as a non-voter until a third server joins, because two voters tolerate no failure")
			}
			return nil
		}
		select {
		case <-changed:
		case <-time.After(probeInterval):
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.reads.stopped:
			return ErrStopped
		}
	}
	return nil
}

// awaitsThird asks the leader whether this member has caught up and waits for a third.
func (r *Replica) awaitsThird(ctx context.Context) bool {
	leader := r.leaders.address()
	if leader == "" || r.IsLeader() || len(r.voters()) != 1 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, r.latency.timeout(statusTimeout))
	defer cancel()
	status, err := r.statusAt(ctx, leader, &clusterv1.StatusRequest{})
	return err == nil && slices.Contains(status.GetAwaiting(), r.config.ID)
}
