package state

import (
	"context"
	"slices"
	"sync"
)

// pastKept is how many reconstructed versions are cached. A paginated list requests the same one for each
// page.
const pastKept = 2

// past caches the last reconstructed versions until their revisions are compacted.
type past struct {
	mu   sync.Mutex
	made [pastKept]*snapshot
	next int // to be replaced
}

// at returns the cached version at revision, or nil.
func (p *past) at(revision uint64) *snapshot {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.made {
		if s != nil && s.revision == revision {
			return s
		}
	}
	return nil
}

func (p *past) keep(s *snapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.made[p.next] = s
	p.next = (p.next + 1) % pastKept
}

// forget drops the versions before a revision.
func (p *past) forget(before uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, s := range p.made {
		if s != nil && s.revision < before {
			p.made[i] = nil
		}
	}
}

// ViewAt returns the state at a past revision. It returns ErrTooOld if the later events are compacted, and
// ErrAhead for a future revision. It undoes those events in a copy, because keeping past versions would
// retain all replaced tree nodes. The view's Index is that of a later state.
func (s *Store) ViewAt(revision uint64) (View, error) {
	now := s.current.Load()
	if revision == now.revision {
		return View{now}, nil
	} else if revision > now.revision {
		return View{}, ErrAhead
	}
	if made := s.past.at(revision); made != nil {
		return View{made}, nil
	}
	_ = s.Reach(context.Background(), now.revision) // Events are published right after their version.
	events, ok := s.history.between(revision, now.revision)
	if !ok {
		return View{}, ErrTooOld
	}
	made := now.before(events, revision)
	s.past.keep(made)
	return View{made}, nil
}

// Forget compacts the history up to revision. Reads and watches from before it then get ErrTooOld.
func (s *Store) Forget(revision uint64) {
	floor := s.history.forgetUpTo(revision)
	s.past.forget(floor)
	s.scans.forget(floor)
}

// Revision returns the revision of the last change.
func (s *Store) Revision() uint64 { return s.current.Load().revision }

// before undoes events and returns the version at revision.
func (s *snapshot) before(events []Event, revision uint64) *snapshot {
	b := newBatch(s, nil)
	for _, e := range slices.Backward(events) {
		b.replace(e.Entry, e.Prev)
	}
	b.revision = revision
	return b.commit(s.index)
}

// between returns the events in (after, upTo], or false if some are compacted. upTo must have been reached.
func (h *history) between(after, upTo uint64) ([]Event, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.floor > after || h.revision < upTo { // the latter after a Restore
		return nil, false
	}
	return slices.Clone(h.window[after-h.floor:][:upTo-after]), true
}

// Reach blocks until the state has reached revision, or returns the cause of ctx.
func (s *Store) Reach(ctx context.Context, revision uint64) error {
	for {
		reached, moved := s.history.reached(revision)
		if reached {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// reached reports whether revision has been reached. If not, it returns a channel that the next change
// closes.
func (h *history) reached(revision uint64) (bool, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.revision >= revision {
		return true, nil
	}
	if h.moved == nil {
		h.moved = make(chan struct{})
	}
	return false, h.moved
}

// move sets the current revision and wakes the waiters.
func (h *history) move(revision uint64) {
	h.revision = revision
	if h.moved != nil {
		close(h.moved)
		h.moved = nil
	}
}
