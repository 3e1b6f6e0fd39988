package objects

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/fieldmanager"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxAttempts is how often a change is replanned after a concurrent write before the client is asked to
// retry.
const maxAttempts = 64

// committer turns steps into committed transactions. Authorization and admission are the steps' concern.
type committer struct {
	replica     Replica
	views       views
	kinds       *kinds
	fields      *fieldmanager.Tracker
	now         func() time.Time
	log         *slog.Logger // of panics; may be nil
	witness     Witness      // may be nil
	quotaQueues quotaQueues
}

// commit plans the steps and applies them as one transaction, and retries when a concurrent write conflicts.
// The first plan uses the local state, which may be stale. Its success is safe, because the transaction
// checks what it read. Its rejection is trusted only after a linearizable read.
func (c *committer) commit(ctx context.Context, dryRun bool, steps ...step) ([]Outcome, error) {
	return c.commitOn(ctx, c.replica.Store().View(), false, dryRun, steps)
}

// commitFresh is commit for one step whose first attempt on the local state failed.
func (c *committer) commitFresh(ctx context.Context, dryRun bool, st step) ([]Outcome, error) {
	view, err := c.views.read(ctx)
	if err != nil {
		return nil, unavailable(err)
	}
	return c.commitOn(ctx, view, true, dryRun, []step{st})
}

func (c *committer) commitOn(ctx context.Context, view state.View, fresh, dryRun bool, steps []step) ([]Outcome, error) {
	refresh := func() (err error) {
		view, err = c.views.read(ctx)
		fresh = true
		return err
	}
	asked := 0
	for attempt := 0; attempt < maxAttempts; attempt++ {
		if attempt > 0 && ctx.Err() != nil {
			return nil, unavailable(context.Cause(ctx))
		}
		p := c.newPlan(view, c.now())
		p.dryRun = dryRun
		outcomes, err := p.run(ctx, steps)
		if open := (pendingCalls)(nil); errors.As(err, &open) {
			if asked == maxCallRounds {
				return nil, errContended()
			}
			open.run(ctx)
			if ctx.Err() != nil {
				return nil, unavailable(context.Cause(ctx))
			}
			asked, attempt, view = asked+1, attempt-1, c.replica.Store().View()
			continue
		}
		if !fresh && (err != nil || dryRun || p.Empty()) {
			if err := refresh(); err != nil {
				return nil, unavailable(err)
			}
			if view.Revision() != p.View.Revision() || view.Level() != p.View.Level() {
				continue
			}
		}
		if err != nil || p.Empty() {
			return outcomes, err
		}
		if dryRun {
			return outcomes, fits(p)
		}
		if p.ledger.changed() {
			if namespace, ok := p.batchNamespace(); ok {
				return c.commitBatched(ctx, namespace, steps)
			}
			if err := p.settleLedger(); err != nil {
				return nil, err
			}
		}
		done, err := c.apply(ctx, p, outcomes)
		if done || err != nil {
			return outcomes, err
		}
		if err := refresh(); err != nil {
			return nil, unavailable(err)
		}
	}
	return nil, errContended()
}

func (p *plan) run(ctx context.Context, steps []step) ([]Outcome, error) {
	outcomes := make([]Outcome, len(steps))
	p.Steps(len(steps))
	var open pendingCalls
	planned := 0
	for i, st := range steps {
		if i > 0 && ctx.Err() != nil {
			return nil, unavailable(context.Cause(ctx))
		}
		var err error
		outcomes[i], err = p.take(st)
		planned += len(outcomes[i].Object.Value)
		if planned > maxPlannedBytes {
			return nil, plannedTooLarge()
		}
		if question := (admission.ExternalCall)(nil); errors.As(err, &question) {
			open = append(open, question) // Later steps may need calls too.
			continue
		}
		if err != nil && len(open) == 0 {
			return nil, AtOperation(i, len(steps), err)
		}
	}
	if len(open) > 0 {
		return nil, open
	}
	if len(steps) == 1 {
		return outcomes, nil
	}
	err := settle(outcomes)
	if question := (admission.ExternalCall)(nil); errors.As(err, &question) {
		return nil, pendingCalls{question}
	}
	return outcomes, err
}

// fits rejects a dry run whose transaction would be too large to store.
func fits(p *plan) error {
	if size := transactions(p)[0].SizeVT(); size > replica.TransactionMax {
		return unavailable(fmt.Errorf("%w: %d bytes exceed the limit of %d", replica.ErrInvalid, size, replica.TransactionMax))
	}
	return nil
}

// apply proposes the transaction. It returns false if a precondition failed.
func (c *committer) apply(ctx context.Context, p *plan, outcomes []Outcome) (bool, error) {
	result, err := c.replica.Apply(ctx, transactions(p)[0])
	if err != nil {
		return false, writeError(err)
	}
	if result.FailedOperation >= 0 {
		return false, nil
	}
	for i := range outcomes {
		outcomes[i].revise(result)
	}
	return true, nil
}

// idSize is the length of a transaction's random ID, in bytes.
const idSize = 16

// transactions returns the plans' transactions, each with a unique ID.
func transactions(plans ...*plan) []*storev1.Transaction {
	ids := make([]byte, idSize*len(plans))
	_, _ = rand.Read(ids) // never fails
	txs := make([]*storev1.Transaction, len(plans))
	for i, p := range plans {
		txs[i], ids = p.Transaction(ids[:idSize:idSize]), ids[idSize:]
	}
	return txs
}

// OperationError is the error of a transaction with several operations: the failed operation's error,
// prefixed with its index.
type OperationError struct {
	// Index is the position of the rejected operation.
	Index int
	// Refusal is the operation's error.
	Refusal apierrors.APIStatus
}

// Error returns the message.
func (e *OperationError) Error() string { return e.Status().Message }

// Status returns the operation's status, with the index in its message.
func (e *OperationError) Status() metav1.Status {
	s := e.Refusal.Status()
	s.Message = fmt.Sprintf("operation %d: %s", e.Index, s.Message)
	return s
}

// AtOperation adds the index of the rejected operation to err, unless it is the only operation or err is not
// an API error.
func AtOperation(i, of int, err error) error {
	status := apierrors.APIStatus(nil)
	if of == 1 || !errors.As(err, &status) {
		return err
	}
	return &OperationError{Index: i, Refusal: status}
}
