// Package transaction builds optimistic transactions on a view of the state. It works with keys and entries,
// not with Kubernetes kinds.
package transaction

import (
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Draft is a transaction under construction. Check turns a read into a precondition, so the transaction
// applies only if what it read is unchanged. A zero Draft with a View is empty.
type Draft struct {
	// View is the state that the draft is based on.
	View state.View

	tx      storev1.Transaction
	written Keys
	checked Keys
	pending pendings // nil for a single step

	author  storev1.Author // stored here to save two allocations
	authors [1]*storev1.Author
}

// Attributed reports whether the draft has an author.
func (d *Draft) Attributed() bool { return len(d.tx.Authors) > 0 }

// Attribute gives all operations one author, whom the caller must then name.
func (d *Draft) Attribute() *storev1.Author {
	d.authors[0] = &d.author
	d.tx.Authors = d.authors[:]
	return &d.author
}

// Empty reports whether the draft changes nothing.
func (d *Draft) Empty() bool { return d.written.Empty() }

// Changes reports whether the draft changes key.
func (d *Draft) Changes(key state.Key) bool { return d.written.Has(key) }

// Operations returns the operations so far.
func (d *Draft) Operations() []*storev1.Operation { return d.tx.Operations }

// Transaction returns the transaction with the given unique ID.
func (d *Draft) Transaction(id []byte) *storev1.Transaction {
	d.tx.Id = id
	return &d.tx
}

// Create adds the creation of an entry that must not exist. Like Replace and Remove, it returns the
// operation's index.
func (d *Draft) Create(key state.Key, op *storev1.Operation) (int, error) {
	op.Precondition = storev1.Precondition_PRECONDITION_ABSENT
	return d.add(key, op)
}

// Replace adds an update of an entry.
func (d *Draft) Replace(e *state.Entry, op *storev1.Operation) (int, error) {
	op.Precondition, op.Revision = storev1.Precondition_PRECONDITION_REVISION, e.ModRevision
	return d.add(e.Key.Plain(), op)
}

// Remove adds the deletion of an entry.
func (d *Draft) Remove(e *state.Entry) (int, error) {
	return d.add(e.Key.Plain(), &storev1.Operation{
		Precondition: storev1.Precondition_PRECONDITION_REVISION, Revision: e.ModRevision,
		Action: storev1.Action_ACTION_DELETE,
	})
}

// Check makes the transaction depend on e being unchanged.
func (d *Draft) Check(e *state.Entry) {
	d.check(e.Key.Plain(), storev1.Precondition_PRECONDITION_REVISION, e.ModRevision)
}

// CheckAbsent makes the transaction depend on key having no entry.
func (d *Draft) CheckAbsent(key state.Key) { d.check(key, storev1.Precondition_PRECONDITION_ABSENT, 0) }

func (d *Draft) check(key state.Key, precondition storev1.Precondition, revision uint64) {
	if d.written.Has(key) || d.checked.Has(key) {
		return
	}
	d.checked.Add(key)
	d.tx.Operations = append(d.tx.Operations, &storev1.Operation{Key: protoKey(key), Precondition: precondition, Revision: revision})
}

// add appends an operation. A transaction changes each key only once, so a later step's operation is merged
// into the earlier one.
func (d *Draft) add(key state.Key, op *storev1.Operation) (int, error) {
	if d.written.Has(key) {
		return d.amend(key, op)
	}
	op.Key = protoKey(key)
	d.written.Add(key)
	d.tx.Operations = append(d.tx.Operations, op)
	at := len(d.tx.Operations) - 1
	d.expect(key, at)
	return at, nil
}

// Absorb adds another draft's operations and author, unless both use a key that one of them changes. at are
// the new indexes of its operations.
func (d *Draft) Absorb(other *Draft) (at []int, ok bool) {
	for _, op := range other.tx.Operations {
		key := keyOf(op)
		if d.written.Has(key) || (op.GetAction() != storev1.Action_ACTION_UNSPECIFIED && d.checked.Has(key)) {
			return nil, false
		}
	}
	if other.Attributed() {
		other.author.FirstOperation = uint32(len(d.tx.Operations))
		d.tx.Authors = append(d.tx.Authors, &other.author)
	}
	at = make([]int, len(other.tx.Operations))
	for i, op := range other.tx.Operations {
		key := keyOf(op)
		if op.GetAction() == storev1.Action_ACTION_UNSPECIFIED {
			if d.checked.Has(key) {
				continue
			}
			d.checked.Add(key)
		} else {
			d.written.Add(key)
		}
		at[i] = len(d.tx.Operations)
		d.tx.Operations = append(d.tx.Operations, op)
	}
	return at, true
}
