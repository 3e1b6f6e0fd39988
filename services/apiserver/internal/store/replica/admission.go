package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/diskbudget"
)

// shortage is why a leader restricts writes.
type shortage struct {
	// reason names the servers, and begins a sentence.
	reason string
	// failed is set if a disk has failed. No reserve helps then.
	failed bool
}

// rejection returns the error for a write that the budget rejects.
func (s *shortage) rejection(cause error) error {
	return fmt.Errorf("%w: %s, %w; free space there, for example by deleting a volume, and all writes resume automatically", ErrDiskFull, s.reason, cause)
}

// admit answers and drops the proposals of a batch that the leader's shortage of disk space rules out.
func (q *proposals) admit(b *batch) {
	short := q.replica.diskReserve.shortage.Load()
	if short == nil {
		q.budget = diskbudget.Budget{}
		return
	}
	reserve := q.replica.diskReserve.left()
	b.keep(func(p *proposal) bool {
		err := q.charge(p, short, reserve)
		switch {
		case err == nil:
			return true
		case !p.retried:
			p.answer(nil, err)
		case b.maybeApplied:
			p.answer(nil, fmt.Errorf("apply transaction: %w: %w", ErrUnknown, err))
		default:
			p.answer(nil, fmt.Errorf("apply transaction: %w", err))
		}
		return false
	})
}

// charge takes a proposal from the budget, or returns the error for its caller.
func (q *proposals) charge(p *proposal, short *shortage, reserve int64) error {
	if short.failed {
		return fmt.Errorf("%w: %s", ErrDiskFull, short.reason)
	}
	var command storev1.Command
	if err := command.UnmarshalVTUnsafe(p.encoded); err != nil {
		return errMalformed
	}
	budget, err := q.budget.Admit(q.replica.config.Store.View(), command.GetTransactions(), reserve, time.Now())
	if err != nil {
		return short.rejection(err)
	}
	q.budget = budget
	return nil
}

// retryAlone proposes each transaction that was rejected for a full disk again, without any other. The leader rejects
// a proposal or a forwarded batch as a whole, so a deletion may have shared the fate of a large creation.
func (r *Replica) retryAlone(ctx context.Context, transactions []*storev1.Transaction, outcomes []Outcome) {
	for i, o := range outcomes {
		if errors.Is(o.Err, ErrDiskFull) && !errors.Is(o.Err, ErrUnknown) {
			outcomes[i] = r.propose(ctx, transactions[i:i+1], true)[0]
		}
	}
}
