package replica

import (
	"context"
	"crypto/rand"
	"fmt"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// TransactionMax is the maximum size of an encoded transaction, in bytes.
const TransactionMax = 8 << 20

// Outcome is the result of one transaction, or the reason why no result is known.
type Outcome struct {
	Result *storev1.Result
	Err    error
}

// Apply commits a transaction through the leader and returns its result. A failed precondition is a result,
// not an error. Apply retries until ctx ends, and the transaction is applied at most once. If ctx ends first,
// the error is ErrNoLeader and the transaction may still be applied. Other errors are ErrInvalid, ErrUnknown,
// ErrDiskFull and ErrStopped.
func (r *Replica) Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error) {
	outcome := r.ApplyAll(ctx, []*storev1.Transaction{tx})[0]
	return outcome.Result, outcome.Err
}

// ApplyAll applies several independent transactions at the cost of one, and returns their outcomes in order.
// A transaction that is invalid or fails its precondition does not affect the others. They are applied in
// order unless the leader changes or they exceed one log entry. To guarantee an order, wait for the earlier
// transaction or use preconditions.
func (r *Replica) ApplyAll(ctx context.Context, transactions []*storev1.Transaction) []Outcome {
	outcomes := r.propose(ctx, transactions, false)
	r.retryAlone(ctx, transactions, outcomes)
	return outcomes
}

// propose queues transactions and waits for their outcomes. With alone, they share no batch with other callers.
func (r *Replica) propose(ctx context.Context, transactions []*storev1.Transaction, alone bool) []Outcome {
	outcomes := make([]Outcome, len(transactions))
	groups := r.group(ctx, transactions, outcomes)
	for i, g := range groups {
		g.alone = alone
		if err := r.proposals.add(ctx, g.proposal); err != nil {
			for _, late := range groups[i:] {
				late.answer(nil, err)
			}
			break
		}
	}
	for _, g := range groups {
		results, err := r.proposals.wait(ctx, g)
		for i, at := range g.at {
			outcomes[at].Err = err
			if err == nil {
				outcomes[at].Result = results[i]
			}
		}
	}
	return outcomes
}

// group is a proposal that a caller waits for, with the positions of its transactions in the call.
type group struct {
	*proposal
	at      []int
	results []*storev1.Result // one for each transaction, unless err is set
	err     error
	done    chan struct{} // closed when results or err is set
}

// newGroup returns a group with capacity for count transactions of the given size.
func newGroup(ctx context.Context, count, size int) *group {
	g := &group{at: make([]int, 0, count), done: make(chan struct{})}
	room := max(size, min(count*size, maxBatchBytes)) + count*transactionHead
	g.proposal = &proposal{ctx: ctx, retried: true, encoded: make([]byte, 0, room), answer: g.settle}
	return g
}

func (g *group) settle(results []*storev1.Result, err error) {
	g.results, g.err = results, err
	close(g.done)
}

// group packs transactions into as few proposals as the size of a log entry allows, usually one. An invalid
// transaction gets an error outcome.
func (r *Replica) group(ctx context.Context, transactions []*storev1.Transaction, outcomes []Outcome) []*group {
	var groups []*group
	var last *group
	for i, tx := range transactions {
		if err := state.Check(tx); err != nil {
			outcomes[i].Err = fmt.Errorf("%w: %w", ErrInvalid, err)
			continue
		}
		tx = withID(tx)
		size := tx.SizeVT()
		if size > TransactionMax {
			outcomes[i].Err = fmt.Errorf("%w: %d bytes exceed the limit of %d", ErrInvalid, size, TransactionMax)
			continue
		}
		if last == nil || !last.fits(1, size) {
			last = newGroup(ctx, len(transactions)-i, size)
			groups = append(groups, last)
		}
		if err := last.append(tx, size); err != nil {
			outcomes[i].Err = fmt.Errorf("%w: %w", ErrInvalid, err)
			continue
		}
		last.at = append(last.at, i)
	}
	return groups
}

// withID returns tx, or a copy with a random ID if tx has none.
func withID(tx *storev1.Transaction) *storev1.Transaction {
	if len(tx.GetId()) > 0 {
		return tx
	}
	id := make([]byte, 16)
	_, _ = rand.Read(id) // never fails
	return &storev1.Transaction{Operations: tx.GetOperations(), Expire: tx.GetExpire(), Authors: tx.GetAuthors(), Id: id}
}
