package sleeper

import (
	"context"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// Holds has the callers that keep a pod awake. It is safe for concurrent use.
type Holds struct {
	mu         sync.Mutex
	count      int
	releasedAt time.Time
	// dormant is closed when the pod has woken or failed to; nil while it is awake.
	dormant chan struct{}
}

// Hold keeps the pod awake until release is called. If the pod sleeps, Hold calls wake, and waits until the pod is
// ready, has failed to wake, or ctx ends.
func (h *Holds) Hold(ctx context.Context, wake func()) (release func()) {
	h.mu.Lock()
	h.count++
	dormant := h.dormant
	h.mu.Unlock()
	if dormant != nil {
		wake()
		wait.For(ctx, dormant, wait.Forever)
	}
	return sync.OnceFunc(func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.count--
		h.releasedAt = time.Now()
	})
}

// AssumeAsleep makes holds wait until the first sync has read the record.
func (h *Holds) AssumeAsleep() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dormant = make(chan struct{})
}

func (h *Holds) held() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.count > 0
}

// unheldFor returns how long ago the last hold ended.
func (h *Holds) unheldFor(now time.Time) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.count > 0:
		return 0
	case h.releasedAt.IsZero():
		return wait.Forever
	}
	return now.Sub(h.releasedAt)
}

// markDormant makes later holds wait. It returns false if the pod is held.
func (h *Holds) markDormant() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.count == 0 && h.dormant == nil {
		h.dormant = make(chan struct{})
	}
	return h.count == 0
}

func (h *Holds) markAwake() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.dormant != nil {
		close(h.dormant)
		h.dormant = nil
	}
}
