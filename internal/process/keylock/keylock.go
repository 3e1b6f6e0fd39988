// Package keylock has mutexes by key, for which a caller can stop waiting.
package keylock

import (
	"context"
	"slices"
	"sync"
)

// Locks has a lock for each key, so that a call to a hung plugin or file server blocks only the users of the same
// key. The zero value is ready to use.
type Locks struct {
	mu   sync.Mutex
	held map[string]chan struct{} // closed on unlock
}

// Lock waits until all keys are free, and then takes them together.
func (l *Locks) Lock(ctx context.Context, keys ...string) (unlock func(), err error) {
	own := make(chan struct{})
	for other := l.take(keys, own); other != nil; other = l.take(keys, own) {
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, key := range keys {
			delete(l.held, key)
		}
		close(own)
	}, nil
}

// take takes all keys, or returns the channel of a holder.
func (l *Locks) take(keys []string, own chan struct{}) (other chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(keys, func(key string) bool { return l.held[key] != nil }); i >= 0 {
		return l.held[keys[i]]
	}
	if l.held == nil {
		l.held = map[string]chan struct{}{}
	}
	for _, key := range keys {
		l.held[key] = own
	}
	return nil
}
