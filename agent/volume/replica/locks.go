package replica

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/musterhq/muster/internal/process/wait"
)

var errPreempted = errors.New("a newer operation on the volume interrupted the transfer")

// locks serializes work on sets of keys. The zero value is ready to use.
type locks struct {
	mu   sync.Mutex
	held map[string]*holder
}

type holder struct {
	cancel context.CancelCauseFunc
	done   chan struct{}
}

// acquire takes all keys at once. With preempt, it cancels the contexts of their holders, so that a transfer
// from a failed node does not delay a promotion.
func (l *locks) acquire(ctx context.Context, preempt bool, keys ...string) (_ context.Context, release func(), _ error) {
	l.mu.Lock()
	for {
		i := slices.IndexFunc(keys, func(key string) bool { return l.held[key] != nil })
		if i < 0 {
			break
		}
		other := l.held[keys[i]]
		l.mu.Unlock()
		// A transfer that its sender has canceled can arrive after the transfer that replaces it.
		if preempt && ctx.Err() == nil {
			other.cancel(errPreempted)
		}
		if !wait.For(ctx, other.done, wait.Forever) {
			return nil, nil, ctx.Err()
		}
		l.mu.Lock()
	}
	defer l.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	h := &holder{cancel: cancel, done: make(chan struct{})}
	if l.held == nil {
		l.held = map[string]*holder{}
	}
	for _, key := range keys {
		l.held[key] = h
	}
	release = func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, key := range keys {
			delete(l.held, key)
		}
		cancel(nil)
		close(h.done)
	}
	return ctx, release, nil
}

// drain cancels the current holders and waits for them.
func (l *locks) drain() {
	l.mu.Lock()
	holders := slices.Collect(maps.Values(l.held))
	l.mu.Unlock()
	for _, h := range holders {
		h.cancel(nil)
		<-h.done
	}
}
