package account

import (
	"context"
	"slices"
	"time"
)

// balance is the memory of one owner and use. Accounts.mu guards it.
type balance struct {
	key         key
	used, limit int
	waiters     []*waiter
}

// waiter is a request that waits for a balance.
type waiter struct {
	bytes   int
	since   time.Time
	charged chan struct{}
}

// balanceOf returns a balance, which the caller must charge or wait for. a.mu must be held.
func (a *Accounts) balanceOf(k key) *balance {
	b, ok := a.balances[k]
	if !ok {
		b = &balance{key: k, limit: a.limits.of(k)}
		a.balances[k] = b
	}
	return b
}

// fits is true for any charge on an empty balance, so that every request can run alone.
func (b *balance) fits(bytes int) bool { return b.used == 0 || b.used+bytes <= b.limit }

// fitsWaiter is fits for a request that could wait. It leaves a quarter of Buffers to request bodies, which cannot.
func (b *balance) fitsWaiter(bytes int) bool {
	if b.key.use == Buffers {
		bytes += b.limit / 4
	}
	return b.fits(bytes)
}

// A charge of up to smallCharge may always pass the waiters. A larger one may until a waiter has waited for maxPassed.
const smallCharge, maxPassed = 2 << 20, time.Second

// pass charges a request without waiting, if the bytes fit and no waiter starves.
func (a *Accounts) pass(k key, bytes int) (*balance, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	b := a.balanceOf(k)
	starving := len(b.waiters) > 0 && time.Since(b.waiters[0].since) > maxPassed
	if !b.fitsWaiter(bytes) || (starving && bytes > smallCharge) {
		return nil, false
	}
	b.used += bytes
	return b, true
}

func (a *Accounts) overdraw(k key, bytes int) *balance {
	a.mu.Lock()
	defer a.mu.Unlock()
	b := a.balanceOf(k)
	b.used += bytes
	return b
}

func (a *Accounts) try(k key, bytes int) (*balance, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	b := a.balanceOf(k)
	if !b.fits(bytes) {
		return nil, a.limits.exceeded(k)
	}
	b.used += bytes
	return b, nil
}

// take waits until the bytes fit.
func (a *Accounts) take(ctx context.Context, k key, bytes int, deadline time.Time) (*balance, error) {
	if b, ok := a.pass(k, bytes); ok {
		return b, nil
	}
	// A waiting request holds no seat, so the number of waiting requests needs its own limit.
	stream, err := a.Try(ctx, Streams, StreamBytes)
	if err != nil {
		return nil, err
	}
	defer stream.Release()
	if a.waiting != nil {
		a.waiting(ctx)
	}
	b, w := a.enqueue(k, bytes)
	timeout := time.NewTimer(time.Until(deadline))
	defer timeout.Stop()
	select {
	case <-w.charged:
		return b, nil
	case <-timeout.C:
		err = a.limits.exceeded(k)
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if !a.dequeue(b, w) {
		a.release(b, bytes)
	}
	return nil, err
}

func (a *Accounts) enqueue(k key, bytes int) (*balance, *waiter) {
	a.mu.Lock()
	defer a.mu.Unlock()
	b := a.balanceOf(k)
	w := &waiter{bytes: bytes, since: time.Now(), charged: make(chan struct{})}
	b.waiters = append(b.waiters, w)
	b.admit()
	return b, w
}

// dequeue removes a waiter. It returns false if the waiter has been charged meanwhile.
func (a *Accounts) dequeue(b *balance, w *waiter) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	i := slices.Index(b.waiters, w)
	if i < 0 {
		return false
	}
	b.waiters = slices.Delete(b.waiters, i, i+1)
	b.admit()
	return true
}

// release returns bytes to a balance, which may be nil.
func (a *Accounts) release(b *balance, bytes int) {
	if b == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	b.used -= bytes
	b.admit()
	if b.used == 0 {
		delete(a.balances, b.key)
	}
}

// admit charges the first waiters that fit.
func (b *balance) admit() {
	for len(b.waiters) > 0 && b.fitsWaiter(b.waiters[0].bytes) {
		b.used += b.waiters[0].bytes
		close(b.waiters[0].charged)
		b.waiters = b.waiters[1:]
	}
}
