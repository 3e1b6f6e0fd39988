package containerd

import (
	"context"
	"sync"

	"github.com/musterhq/muster/internal/process/wait"
)

// background runs the work that outlives its caller, until the Runtime is closed.
type background struct {
	ctx    context.Context
	cancel context.CancelFunc
	mu     sync.Mutex // orders start and stop
	group  sync.WaitGroup
}

func newBackground() *background {
	ctx, cancel := context.WithCancel(context.Background())
	return &background{ctx: ctx, cancel: cancel}
}

// start runs work in a goroutine. After stop, work gets a cancelled context.
func (b *background) start(work func(context.Context)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.group.Go(func() { work(b.ctx) })
}

func (b *background) stopped() bool { return b.ctx.Err() != nil }

// stop cancels all work, and waits for it. A write to a client that does not read cannot be cancelled, so the
// wait is limited.
func (b *background) stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		b.group.Wait()
	}()
	wait.For(context.Background(), done, drainTimeout)
}
