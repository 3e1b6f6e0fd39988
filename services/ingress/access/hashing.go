package access

import (
	"context"
	"sync"
)

// maxHashing limits concurrent password checks, so that a brute-force attack cannot use all cores.
const maxHashing = 2

// hashing schedules password checks fairly. Each namespace has a queue, and only its first entry competes for
// a slot, so an attack on one tenant does not delay the users of another.
type hashing struct {
	slots chan struct{}

	mu    sync.Mutex
	lines map[string]*waitQueue // only non-empty queues
}

type waitQueue struct {
	first  chan struct{}
	length int
}

func newHashing() *hashing {
	return &hashing{slots: make(chan struct{}, maxHashing), lines: map[string]*waitQueue{}}
}

// do waits for a slot and returns the result of check, or false if ctx ends first.
func (h *hashing) do(ctx context.Context, namespace string, check func() bool) bool {
	l := h.count(namespace, 1)
	defer h.count(namespace, -1)
	return holding(ctx, l.first, func() bool { return holding(ctx, h.slots, check) })
}

func (h *hashing) count(namespace string, step int) *waitQueue {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.lines[namespace]
	if l == nil {
		l = &waitQueue{first: make(chan struct{}, 1)}
		h.lines[namespace] = l
	}
	l.length += step
	if l.length == 0 {
		delete(h.lines, namespace)
	}
	return l
}

func holding(ctx context.Context, slots chan struct{}, do func() bool) bool {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
		return do()
	case <-ctx.Done():
		return false
	}
}
