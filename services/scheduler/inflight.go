package scheduler

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// inFlightCounter counts the batches being bound.
type inFlightCounter struct {
	count atomic.Int64
	ended chan struct{}
}

func newInFlightCounter() *inFlightCounter { return &inFlightCounter{ended: make(chan struct{}, 1)} }

func (t *inFlightCounter) begin() { t.count.Add(1) }

func (t *inFlightCounter) end() {
	t.count.Add(-1)
	wait.Notify(t.ended)
}

// wait blocks until no batch is in flight or the timeout expires. Only one goroutine may call it.
func (t *inFlightCounter) wait(ctx context.Context, timeout time.Duration) {
	if t.count.Load() == 0 {
		return
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for t.count.Load() > 0 {
		select {
		case <-t.ended:
		case <-timer.C:
			return
		case <-ctx.Done():
			return
		}
	}
}
