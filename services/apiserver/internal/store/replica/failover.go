package replica

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/process/wait"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/logstore"
)

const (
	// settleTime is how long a follower's log must stay unchanged before the leader's last entries count as
	// stored. It covers a few disk writes.
	settleTime = 5 * time.Millisecond
	// dialAttempts is how often a member is dialed while its port is closing.
	dialAttempts = 3
	// turnDivisor divides Timing.Heartbeat to give the delay between two voters' turns, which is several
	// times the duration of an election.
	turnDivisor = 3
)

// fastFailover starts an election as soon as the leader's process has exited, long before the heartbeat
// timeout. The kernel closes the connections of an exited process and refuses new ones. A leader that hangs,
// is partitioned or has lost its machine refuses nothing, so Raft's timeouts apply.
//
// The election itself is standard Raft. If a firewall refused the connection and the leader is alive, the
// cost is one election.
type fastFailover struct {
	replica *Replica
	ended   chan struct{} // an incoming Raft connection has closed
}

// leaderTerm is a leader and its term, as known to this member.
type leaderTerm struct {
	id, address string
	term        uint64
}

func newFastFailover(r *Replica) *fastFailover {
	return &fastFailover{replica: r, ended: make(chan struct{}, 1)}
}

// trigger starts a check of the leader. It does not block.
func (s *fastFailover) trigger() { wait.Notify(s.ended) }

func (s *fastFailover) run(ctx context.Context) error {
	if s.unopposed() {
		_ = s.campaign() // After a failure, Raft's timeout starts the election.
	}
	for {
		select {
		case <-s.ended:
			s.failOver(ctx)
		case <-ctx.Done():
			return nil
		}
	}
}

// unopposed reports whether a starting member has no leader to wait for: it is the only member, and has just
// created the cluster or voted for itself in its last term. The configuration alone does not prove that, because
// a member that rejoins under the founder's name replays the founder's first configuration.
func (s *fastFailover) unopposed() bool {
	r := s.replica
	members, term := r.Members(), r.raft.CurrentTerm()
	if len(members) != 1 || members[0].ID != r.config.ID || r.raft.State() != raft.Follower {
		return false
	}
	// A missing vote reads as zero.
	voted, _ := r.storage.stable.GetUint64([]byte(logstore.VoteKey))
	candidate, _ := r.storage.stable.Get([]byte(logstore.CandidateKey))
	return (r.config.Bootstrap && term == 1) || (voted == term && string(candidate) == r.config.Advertise)
}

// failOver campaigns if the leader's process has exited, it is this member's turn, and no other member has
// taken over or still may.
func (s *fastFailover) failOver(ctx context.Context) {
	r := s.replica
	last := s.current()
	line := s.candidates(last)
	turn := slices.IndexFunc(line, func(m Member) bool { return m.ID == r.config.ID })
	if turn < 0 || last.id == "" || r.raft.State() != raft.Follower || !s.portClosed(ctx, last.address) {
		return
	}
	s.waitForLog(ctx)
	wait.Sleep(ctx, time.Duration(turn)*s.heartbeat()/turnDivisor)
	if s.earlierMayWin(ctx, line[:turn]) || ctx.Err() != nil || !s.stillVacant(last) {
		return
	}
	r.config.Logger.Info("the leader's process has exited; starting an election", "leader", last.id, "term", last.term)
	if err := s.campaign(); err != nil {
		r.config.Logger.Warn("starting an election failed", "error", err)
	}
}

// heartbeat returns Raft's current heartbeat timeout.
func (s *fastFailover) heartbeat() time.Duration {
	return s.replica.raft.ReloadableConfig().HeartbeatTimeout
}

func (s *fastFailover) current() leaderTerm {
	id, address := s.replica.Leader()
	return leaderTerm{id: id, address: address, term: s.replica.raft.CurrentTerm()}
}

// candidates returns the remaining voters in the order of their turns. Simultaneous candidates would split
// the vote.
func (s *fastFailover) candidates(of leaderTerm) []Member {
	line := slices.DeleteFunc(s.replica.voters(), func(m Member) bool { return m.ID == of.id })
	slices.SortFunc(line, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return line
}

// earlierMayWin reports whether a voter with an earlier turn may still win: it is alive and its log is no
// shorter. A voter that does not respond may just be slow.
func (s *fastFailover) earlierMayWin(ctx context.Context, earlier []Member) bool {
	ctx, cancel := context.WithTimeout(ctx, s.heartbeat())
	defer cancel()
	return slices.ContainsFunc(earlier, func(m Member) bool {
		if s.portClosed(ctx, m.Address) {
			return false
		}
		status := s.replica.statusOf(ctx, m, &clusterv1.StatusRequest{})
		return status == nil || status.GetLastIndex() >= s.replica.raft.LastIndex()
	})
}

// portClosed reports whether the member's host refuses connections. No other error proves that the process
// has exited.
func (s *fastFailover) portClosed(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, s.heartbeat())
	defer cancel()
	for range dialAttempts {
		err := s.replica.probe(ctx, address)
		if err == nil || errors.Is(err, syscall.ECONNREFUSED) {
			return err != nil
		}
		wait.Sleep(ctx, settleTime)
	}
	return false
}

// waitForLog waits until the leader's last entries are stored. A candidate with a shorter log would only
// delay the others.
func (s *fastFailover) waitForLog(ctx context.Context) {
	raft := s.replica.raft
	for last := uint64(0); last != raft.LastIndex() && ctx.Err() == nil; wait.Sleep(ctx, settleTime) {
		last = raft.LastIndex()
	}
}

// stillVacant reports whether the leader has no successor yet, and this member has not voted for a possible
// winner.
func (s *fastFailover) stillVacant(last leaderTerm) bool {
	voted, err := s.replica.storage.stable.GetUint64([]byte(logstore.VoteKey))
	return s.replica.raft.State() == raft.Follower && err == nil && s.current().vacant(last, voted)
}

// vacant reports whether no leader has followed after, given the term of this member's last vote. A candidate
// that was denied the vote has a shorter log.
func (now leaderTerm) vacant(after leaderTerm, voted uint64) bool {
	return now == after || (now.id == "" && voted < now.term)
}

// campaign starts an election by sending this member TimeoutNow, as in a leadership transfer. Members then
// vote although they know a leader.
func (s *fastFailover) campaign() error {
	r := s.replica
	id, address := raft.ServerID(r.config.ID), raft.ServerAddress(r.config.Advertise)
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(address)}
	return r.transport.TimeoutNow(id, address, &raft.TimeoutNowRequest{RPCHeader: header}, &raft.TimeoutNowResponse{})
}
