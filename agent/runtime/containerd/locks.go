package containerd

import (
	"context"
	"sync"

	"github.com/musterhq/muster/internal/process/wait"
)

// locks is a set of mutexes, one for each key. It implements containerd's unpack.KeyedLocker.
type locks struct {
	mu   sync.Mutex
	held map[string]chan struct{} // closed by Unlock
}

func newLocks() locks { return locks{held: make(map[string]chan struct{})} }

// Lock waits until it holds the key, or ctx ends.
func (l *locks) Lock(ctx context.Context, key string) error {
	for {
		l.mu.Lock()
		released, taken := l.held[key]
		if !taken {
			l.held[key] = make(chan struct{})
			l.mu.Unlock()
			return nil
		}
		l.mu.Unlock()
		if !wait.For(ctx, released, wait.Forever) {
			return ctx.Err()
		}
	}
}

// Unlock releases a key that the caller holds.
func (l *locks) Unlock(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.held[key])
	delete(l.held, key)
}

func (l *locks) lock(key string) (unlock func()) {
	_ = l.Lock(context.Background(), key) // Only the end of the context is an error.
	return func() { l.Unlock(key) }
}
