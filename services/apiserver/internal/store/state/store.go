// Package state is the Raft state machine: an in-memory key-value store with revisions, recent history and
// watches. See DESIGN.md.
//
// Apply is deterministic, so every member that applies the same log has the same state. Readers take an
// immutable View and never wait for a writer.
package state

import (
	"cmp"
	"errors"
	"sync/atomic"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

// ErrTooOld means that the requested revision has been compacted. The caller must relist.
var ErrTooOld = errors.New("revision is too old, list again")

// ErrAhead means that the requested revision has not been applied on this member yet.
var ErrAhead = errors.New("revision is ahead of this state")

// Store holds the state. Calls to Apply and Restore must be serialized; the other methods are safe for
// concurrent use.
type Store struct {
	current  atomic.Pointer[snapshot]
	outcomes *outcomes
	history  *history
	past     past
	scans    scans
	packer   *packer
	hashes   hashes
	origins  origins
	supports uint32 // the highest feature level
}

// New returns an empty store at revision 0.
func New() *Store { return NewWithLimits(DefaultLimits()) }

// NewWithLimits returns an empty store with the given limits.
func NewWithLimits(limits Limits) *Store {
	s := &Store{outcomes: newOutcomes(), history: newHistory(limits), packer: newPacker(), supports: limits.Level}
	s.supports = cmp.Or(s.supports, LevelMax)
	s.current.Store(empty())
	return s
}

// View returns the latest state.
func (s *Store) View() View { return View{s.current.Load()} }

// Apply applies the command at a log index and returns a result for each transaction. It retains nothing of
// the command, so the caller may reuse its memory.
func (s *Store) Apply(index uint64, cmd *storev1.Command) []*storev1.Result {
	b := newBatch(s.current.Load(), s.packer)
	b.expects(len(cmd.GetTransactions()))
	results := make([]*storev1.Result, len(cmd.GetTransactions()))
	s.origins.begin(cmd)
	for i, tx := range cmd.GetTransactions() {
		earlier := len(b.events)
		results[i] = s.outcomes.once(tx.GetId(), func() *storev1.Result { return b.apply(tx) })
		s.origins.attribute(b.events[earlier:], tx, results[i])
	}
	next := b.commit(index)
	s.current.Store(next)
	s.hashes.add(View{next})
	s.past.forget(s.history.append(next.revision, b.events))
	return results
}

// Transactions counts the transactions with an id that were ever applied. Of
// those, the last OutcomesKept are remembered.
func (s *Store) Transactions() uint64 { return s.outcomes.total.Load() }
