package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/failpoint"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/diskbudget"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Limits of group commit.
const (
	// maxBatchCount and maxBatchBytes limit a log entry, unless a single transaction is larger.
	maxBatchCount = 512
	maxBatchBytes = 512 << 10
	// maxBatchesInFlight limits this member's concurrent batches. Further proposals accumulate meanwhile.
	maxBatchesInFlight = 2
	// minPipelinedBatch is how many transactions justify a second log entry while one is in flight. Each
	// entry costs an fsync and a round of messages on every member, and a smaller batch loses little by
	// waiting.
	minPipelinedBatch = 128
	// After a batch, a member waits up to lingerFactor times its duration, at most maxLinger, for its callers
	// to write again. With a factor of 1, the leader would miss a follower's batch a third of the time, which
	// then needs a separate entry.
	lingerFactor = 2
	maxLinger    = 4 * time.Millisecond
	// retryDelay is the delay between attempts. A leader change ends it early.
	retryDelay = 25 * time.Millisecond
)

// proposals batches this member's transactions and, on the leader, the forwarded ones.
type proposals struct {
	replica  *Replica
	queue    chan *proposal
	returned chan *batch // batches whose attempt has finished
	stopped  chan struct{}

	// The fields below belong to run.
	inFlight      int               // unfinished batches
	inFlightCount int               // transactions in those batches
	next          *batch            // the batch being filled, or nil
	held          *proposal         // did not fit into next
	again         []*batch          // batches to retry after a delay
	budget        diskbudget.Budget // see admit

	lingering bool        // see startLinger
	linger    *time.Timer // ends lingering
	expected  int         // this many transactions also end it
}

func newProposals(r *Replica) *proposals {
	return &proposals{
		replica:  r,
		queue:    make(chan *proposal, maxBatchCount),
		returned: make(chan *batch, maxBatchesInFlight),
		stopped:  make(chan struct{}),
	}
}

// add queues a proposal.
func (q *proposals) add(ctx context.Context, p *proposal) error {
	failpoint.Hit("replica/write/queued")
	select {
	case q.queue <- p:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("apply transaction: %w: %w", ErrNoLeader, context.Cause(ctx))
	case <-q.stopped:
		return fmt.Errorf("apply transaction: %w", ErrStopped)
	}
}

// wait returns the outcome of a group.
func (q *proposals) wait(ctx context.Context, g *group) ([]*storev1.Result, error) {
	select {
	case <-g.done: // prefer a known outcome, even if ctx has ended
		return g.results, g.err
	default:
	}
	select {
	case <-g.done:
		return g.results, g.err
	case <-ctx.Done():
		return nil, fmt.Errorf("apply transaction: %w: %w", ErrNoLeader, context.Cause(ctx))
	case <-q.stopped:
		return nil, fmt.Errorf("apply transaction: %w: %w", ErrNoLeader, ErrStopped)
	}
}

func (q *proposals) run(ctx context.Context) error {
	defer close(q.stopped)
	pause := time.NewTimer(retryDelay)
	defer pause.Stop()
	q.linger = time.NewTimer(maxLinger)
	defer q.linger.Stop()
	for {
		if q.due() {
			q.try(q.start())
			continue
		}
		var arrivals <-chan *proposal
		if q.held == nil {
			arrivals = q.queue
		}
		var changed <-chan struct{}
		var over <-chan time.Time
		if len(q.again) > 0 {
			changed, over = q.again[0].changed, pause.C
		}
		select {
		case p := <-arrivals:
			q.gather(p)
		case b := <-q.returned:
			if q.handleResult(b) && len(q.again) == 1 {
				pause.Reset(retryDelay)
			}
		case <-q.linger.C:
			q.lingering = false
		case <-changed:
			q.retry()
		case <-over:
			q.retry()
		case <-ctx.Done():
			return nil
		}
	}
}

// try appends a batch on the leader, or forwards it there. The batch comes back on returned.
func (q *proposals) try(b *batch) {
	r := q.replica
	leads := r.IsLeader()
	b.keep(func(p *proposal) bool {
		if !leads && !p.retried {
			p.answer(nil, errNotLeader)
			return false
		}
		return p.ctx.Err() == nil
	})
	if leads {
		q.admit(b)
	}
	switch {
	case b.count == 0:
		q.finish(b)
	case leads && r.bootstrapping() && !r.leaders.ready():
		b.changed = r.leaders.change()
		q.tried(b, nil, errNotLeader)
	case leads:
		b.changed = r.leaders.change()
		r.pending.append(b.command(time.Now()), func(results []*storev1.Result, _ uint64, err error) { q.tried(b, results, err) })
	default:
		b.changed = r.leaders.change()
		r.forwarder.propose(b, func(results []*storev1.Result, err error) { q.tried(b, results, err) })
	}
}

// tried receives the outcome of an attempt, on any goroutine.
func (q *proposals) tried(b *batch, results []*storev1.Result, err error) {
	if err == nil && len(results) != b.count {
		err = fmt.Errorf("%d results for %d transactions", len(results), b.count)
	}
	b.err = err
	if err == nil {
		b.answer(results)
	}
	q.returned <- b // has capacity for all batches in flight
}

// handleResult completes the proposals that are decided, and reports whether the batch needs a retry.
func (q *proposals) handleResult(b *batch) bool {
	if b.err == nil {
		q.finish(b)
		return false
	}
	q.replica.config.Logger.Debug("retrying proposal", "transactions", b.count, "error", b.err)
	gone := q.replica.config.Store.Transactions() - b.begun
	b.keep(func(p *proposal) bool {
		switch {
		case !p.retried:
			p.answer(nil, b.err)
		case status.Code(b.err) == codes.InvalidArgument:
			p.answer(nil, fmt.Errorf("%w: %w", ErrInvalid, b.err))
		case isDiskFull(b.err) && !b.maybeApplied:
			p.answer(nil, fmt.Errorf("apply transaction: %w", asDiskFull(b.err)))
		case gone > state.OutcomesKept/2, isDiskFull(b.err):
			p.answer(nil, fmt.Errorf("apply transaction: %w: %w", ErrUnknown, b.err))
		default:
			return true
		}
		return false
	})
	if b.count == 0 {
		q.finish(b)
		return false
	}
	b.maybeApplied = b.maybeApplied || !errors.Is(b.err, errNotLeader)
	q.again = append(q.again, b)
	return true
}

// retry resends the batches that await a retry.
func (q *proposals) retry() {
	again := q.again
	q.again = nil
	for _, b := range again {
		q.try(b)
	}
}
