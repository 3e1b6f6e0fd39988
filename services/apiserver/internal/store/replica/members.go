package replica

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Member is one server of the cluster.
type Member struct {
	ID      string
	Address string
	Leader  bool
	Voter   bool
}

// Members lists the members that this one knows of. It does not block.
func (r *Replica) Members() []Member {
	future := r.raft.GetConfiguration()
	if future.Error() != nil {
		return nil
	}
	leader, _ := r.Leader()
	var members []Member
	for _, s := range future.Configuration().Servers {
		members = append(members, Member{
			ID:      string(s.ID),
			Address: string(s.Address),
			Leader:  string(s.ID) == leader,
			Voter:   s.Suffrage == raft.Voter,
		})
	}
	return members
}

// member looks up a member by ID.
func (r *Replica) member(id string) (Member, bool) {
	members := r.Members()
	i := slices.IndexFunc(members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return members[i], true
}

func (r *Replica) voters() []Member {
	return slices.DeleteFunc(r.Members(), func(m Member) bool { return !m.Voter })
}

func (r *Replica) nonvoters() []Member {
	return slices.DeleteFunc(r.Members(), func(m Member) bool { return m.Voter })
}

// IsLeader reports whether this member believes that it is the leader. It may be stale for up to the leader
// lease.
func (r *Replica) IsLeader() bool { return r.raft.State() == raft.Leader }

// Leader returns the known leader, or empty strings.
func (r *Replica) Leader() (id, address string) { return r.leaders.current() }

// removalGrace is how long a member waits after applying its own removal. A member that rejoined under its
// old name replays its removal first, and its addition soon after.
const removalGrace = time.Second

// onConfiguration is called with each configuration, in log order.
func (r *Replica) onConfiguration(now raft.Configuration) {
	r.membersChanged.Notify()
	if r.inConfiguration(now) {
		r.wasMember.Store(true)
		return
	}
	if !r.wasMember.Load() {
		return
	}
	time.AfterFunc(removalGrace, r.stopIfRemoved)
}

// stopIfRemoved stops this member unless it is added again. It keeps waiting while a leader sends it entries,
// because a removed member gets none.
func (r *Replica) stopIfRemoved() {
	latest := r.raft.GetConfiguration()
	switch {
	case latest.Error() != nil || r.inConfiguration(latest.Configuration()):
	case time.Since(r.raft.LastContact()) < max(removalGrace, r.raft.ReloadableConfig().HeartbeatTimeout):
		time.AfterFunc(removalGrace, r.stopIfRemoved)
	default:
		r.fail(ErrRemoved)
	}
}

func (r *Replica) inConfiguration(members raft.Configuration) bool {
	return slices.ContainsFunc(members.Servers, func(s raft.Server) bool { return s.ID == raft.ServerID(r.config.ID) })
}
