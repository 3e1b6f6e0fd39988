package replica

import "github.com/musterhq/muster/services/apiserver/internal/store/state"

// ReadNow is a non-blocking Read. It succeeds only on a sole voter that is the leader and has applied all
// commits.
func (r *Replica) ReadNow() (state.View, bool) {
	if (!r.config.NonVoter && !r.joined.Load()) || !r.leaders.ready() || r.transport.Replicating() {
		return state.View{}, false // cheap check for the usual case of several voters
	}
	term := r.raft.CurrentTerm()
	committed := r.raft.CommitIndex()
	// No leader can be elected without the sole voter, so an unchanged term proves leadership.
	if voters := r.voters(); len(voters) != 1 || voters[0].ID != r.config.ID {
		return state.View{}, false
	}
	if !r.leaders.ready() || r.raft.CurrentTerm() != term || !r.fsm.has(committed) {
		return state.View{}, false
	}
	return r.config.Store.View(), true
}

// has reports whether all entries up to index are applied.
func (m *fsm) has(index uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.applied >= index
}
