package fair

import (
	"context"
	"slices"
	"sync"
)

// Slots is a semaphore that admits its callers in the order of a Queue. It is safe for concurrent use.
type Slots struct {
	mu    sync.Mutex
	queue Queue[chan struct{}]
}

// NewSlots returns Slots with a Queue's capacities.
func NewSlots(shared, spare int) *Slots {
	return &Slots{queue: Queue[chan struct{}]{Shared: shared, Spare: spare}}
}

// Acquire waits for a slot, or returns the context's error. The caller must call release once.
func (s *Slots) Acquire(ctx context.Context, tenant string) (release func(), err error) {
	granted := make(chan struct{})
	s.update(func() { s.queue.Push(tenant, granted) })
	select {
	case <-granted:
		return func() { s.update(func() { s.queue.Done(tenant) }) }, nil
	case <-ctx.Done():
		s.update(func() { s.abandon(tenant, granted) })
		return nil, ctx.Err()
	}
}

// update changes the queue, and then grants the slots that are free.
func (s *Slots) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	for s.queue.Ready() {
		close(s.queue.Pop())
	}
}

func (s *Slots) abandon(tenant string, granted chan struct{}) {
	l := s.queue.tenants[tenant]
	i := slices.Index(l.items, granted)
	if i < 0 { // It was granted in the meantime.
		s.queue.Done(tenant)
		return
	}
	l.items = slices.Delete(l.items, i, i+1)
	s.queue.removed(l)
	s.queue.forget(tenant)
}
