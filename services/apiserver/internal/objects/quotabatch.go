package objects

import (
	"context"
	"errors"
	"slices"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Every change in a namespace with a quota writes that quota, so concurrent changes would conflict and all
// but one would be replanned. Instead they queue by namespace. The first call in the queue leads: it plans
// all waiting changes, each on the result of the earlier ones, and proposes them as one transaction. The next
// call does the same for those that arrived meanwhile. A rejected change does not affect the others.

// Limits of one batch.
const (
	maxBatchChanges    = 256
	maxBatchOperations = 900
	maxBatchBytes      = 1 << 20 // of values; a larger change is committed alone
)

// quotaQueues are the queues of waiting calls, by namespace. The zero value is empty.
type quotaQueues struct {
	mu sync.Mutex
	of map[string]*quotaQueue
}

// quotaQueue is the queue of a namespace. It exists while a call leads it.
type quotaQueue struct{ waiting []*waiter }

// waiter is one queued call. Only the leading call uses it between dequeuing it and closing done.
type waiter struct {
	steps []step
	lead  chan struct{} // closed when it is to lead
	done  chan struct{} // closed when the result is set

	outcomes []Outcome
	err      error
}

// commitBatched commits steps that charge a namespace's quotas, batched with other such changes.
func (c *committer) commitBatched(ctx context.Context, namespace string, steps []step) ([]Outcome, error) {
	w := &waiter{steps: steps, lead: make(chan struct{}), done: make(chan struct{})}
	if c.quotaQueues.join(namespace, w) {
		close(w.lead)
	}
	select {
	case <-w.lead:
		c.leadBatch(ctx, namespace, w)
	case <-w.done:
	case <-ctx.Done():
		if c.quotaQueues.leave(namespace, w) {
			return nil, unavailable(context.Cause(ctx))
		}
		// The change is being committed, or this call must lead now because others wait for it.
		select {
		case <-w.lead:
			c.leadBatch(ctx, namespace, w)
		case <-w.done:
		}
	}
	if open := (pendingCalls)(nil); errors.As(w.err, &open) {
		return c.commit(ctx, false, steps...) // Make the external calls outside the queue.
	}
	return w.outcomes, w.err
}

// join adds w to the queue. It leads if the queue is new.
func (l *quotaQueues) join(namespace string, w *waiter) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	in, ok := l.of[namespace]
	if !ok {
		in = &quotaQueue{}
		if l.of == nil {
			l.of = map[string]*quotaQueue{}
		}
		l.of[namespace] = in
	}
	in.waiting = append(in.waiting, w)
	return !ok
}

// leave removes w from the queue, unless a leading call has taken it.
func (l *quotaQueues) leave(namespace string, w *waiter) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := l.of[namespace]
	select {
	case <-w.lead:
		return false
	default:
	}
	if in == nil || !slices.Contains(in.waiting, w) {
		return false
	}
	in.waiting = slices.DeleteFunc(slices.Clone(in.waiting), func(other *waiter) bool { return other == w })
	return true
}

// take dequeues the next batch of waiters.
func (l *quotaQueues) take(namespace string) []*waiter {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := l.of[namespace]
	n := min(len(in.waiting), maxBatchChanges)
	taken := in.waiting[:n:n]
	in.waiting = in.waiting[n:]
	return taken
}

// pass requeues the waiters that did not fit into the transaction, and makes the first in the queue lead.
func (l *quotaQueues) pass(namespace string, back []*waiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := l.of[namespace]
	in.waiting = append(back, in.waiting...)
	if len(in.waiting) == 0 {
		delete(l.of, namespace)
		return
	}
	close(in.waiting[0].lead)
}

// leadBatch commits w and the waiters behind it. The first waiter is always part of the transaction, so w has
// its result on return.
func (c *committer) leadBatch(ctx context.Context, namespace string, w *waiter) {
	// Cancelling the leading call must not cancel the other calls' changes.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readTimeout)
	defer cancel()
	c.quotaQueues.pass(namespace, c.commitWaiters(ctx, c.quotaQueues.take(namespace)))
	<-w.done
}

// commitWaiters commits the waiters' changes and returns the waiters that did not fit.
func (c *committer) commitWaiters(ctx context.Context, waiting []*waiter) (left []*waiter) {
	for range maxAttempts {
		view, err := c.views.read(ctx)
		if err != nil {
			failAll(waiting, unavailable(err))
			return nil
		}
		g := c.group(ctx, view, waiting)
		if done, err := c.applyGroup(ctx, g); err != nil {
			failAll(g.accepted, err)
		} else if !done {
			continue
		}
		for _, w := range g.rejected {
			close(w.done)
		}
		return g.left
	}
	failAll(waiting, errContended())
	return nil
}

func failAll(waiting []*waiter, err error) {
	for _, w := range waiting {
		w.outcomes, w.err = nil, err
		close(w.done)
	}
}

// group is a batch that was planned together. A rejection is final only once the batch is applied, because an
// earlier change in the batch may have caused it.
type group struct {
	plan                     *plan
	bytes                    int // of values
	accepted, rejected, left []*waiter
}

// group plans the waiters' changes, each on the result of those before it.
func (c *committer) group(ctx context.Context, view state.View, waiting []*waiter) *group {
	now := c.now()
	g := &group{plan: c.newPlan(view, now)}
	for i, w := range waiting {
		if len(g.plan.Operations()) >= maxBatchOperations {
			g.left = append(g.left, waiting[i:]...)
			break
		}
		p := c.newPlan(view, now)
		p.ledger = g.plan.ledger.copy()
		w.outcomes, w.err = p.run(ctx, w.steps)
		switch {
		case w.err != nil || p.Empty():
			g.rejected = append(g.rejected, w)
		case g.fits(p) && g.plan.absorb(p, w.outcomes):
			g.accepted = append(g.accepted, w)
		default:
			g.left = append(g.left, w)
		}
	}
	return g
}

// fits reports whether the batch is still small enough with another plan. The first plan always fits.
func (g *group) fits(p *plan) bool {
	size := 0
	for _, op := range p.Operations() {
		size += len(op.GetValue())
	}
	if len(g.accepted) > 0 && g.bytes+size > maxBatchBytes {
		return false
	}
	g.bytes += size
	return true
}

// applyGroup proposes the batch. It returns false if a precondition failed.
func (c *committer) applyGroup(ctx context.Context, g *group) (bool, error) {
	if len(g.accepted) == 0 {
		return true, nil
	}
	if err := g.plan.settleLedger(); err != nil {
		return false, err
	}
	var outcomes []Outcome
	for _, w := range g.accepted {
		outcomes = append(outcomes, w.outcomes...)
	}
	done, err := c.apply(ctx, g.plan, outcomes)
	if !done || err != nil {
		return done, err
	}
	for _, w := range g.accepted {
		n := len(w.outcomes)
		w.outcomes, outcomes = outcomes[:n:n], outcomes[n:]
		close(w.done)
	}
	return true, nil
}

// absorb adds another plan's operations, unless both use a key that one of them changes. It
// adjusts the outcomes to the new indexes of their operations.
func (p *plan) absorb(other *plan, outcomes []Outcome) bool {
	at, ok := p.Absorb(&other.Draft)
	if !ok {
		return false
	}
	for i := range outcomes {
		if outcomes[i].operation >= 0 {
			outcomes[i].operation = at[outcomes[i].operation]
		}
	}
	p.ledger = other.ledger
	return true
}

func errContended() error {
	return apierrors.NewTooManyRequests("the object is being changed by many clients at once, please try again", 1)
}
