package transaction

import (
	"cmp"
	"fmt"
	"iter"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// pendings are the changes by the earlier steps of a draft, which the later steps see.
type pendings map[state.Key]pending

type pending struct {
	operation int          // of the transaction
	entry     *state.Entry // cached by Draft.entry
}

// Steps declares that the draft is built in n steps, each of which sees the earlier steps' changes. Call it
// before the first step.
func (d *Draft) Steps(n int) {
	if n > 1 {
		d.pending = make(pendings, n)
	}
}

// InSteps reports whether the draft has several steps.
func (d *Draft) InSteps() bool { return d.pending != nil }

// expect records the change of a key by an operation, if later steps may need it.
func (d *Draft) expect(key state.Key, operation int) {
	if d.pending != nil {
		d.pending[key] = pending{operation: operation}
	}
}

// entry returns the future entry of a changed key, or nil if the key is deleted. It copies the value on first use,
// because the steps of a batch rarely read each other's changes.
func (d *Draft) entry(key state.Key, w pending) *state.Entry {
	if op := d.tx.Operations[w.operation]; w.entry == nil && op.GetAction() == storev1.Action_ACTION_PUT {
		// A created entry needs a revision too, for later steps.
		w.entry = state.NewEntry(key, op.GetValue(), cmp.Or(op.GetRevision(), d.View.Revision()+1))
		d.pending[key] = w
	}
	return w.entry
}

// Get returns an entry as it is after the earlier steps.
func (d *Draft) Get(key state.Key) (*state.Entry, bool) {
	if w, ok := d.pending[key]; ok {
		e := d.entry(key, w)
		return e, e != nil
	}
	return d.View.Get(key)
}

// List returns the entries of a resource as they are after the earlier steps. An empty
// namespace is all.
func (d *Draft) List(resource, namespace string) iter.Seq[*state.Entry] {
	return func(yield func(*state.Entry) bool) {
		for e := range d.View.List(resource, namespace) {
			if _, changed := d.pending[e.Key.Plain()]; !changed && !yield(e) {
				return
			}
		}
		for key, w := range d.pending {
			if key.Resource != resource || (namespace != "" && key.Namespace != namespace) {
				continue
			}
			if e := d.entry(key, w); e != nil && !yield(e) {
				return
			}
		}
	}
}

// Removed reports whether an earlier step deleted the entry.
func (d *Draft) Removed(key state.Key) bool {
	w, ok := d.pending[key]
	return ok && d.entry(key, w) == nil
}

// OperationOn returns the index of the operation that changes a key, -1 if none does.
func (d *Draft) OperationOn(key state.Key) int {
	if w, ok := d.pending[key]; ok {
		return w.operation
	}
	return -1
}

// amend merges op into the earlier operation that changes the same key. The earlier one's
// preconditions stay.
func (d *Draft) amend(key state.Key, op *storev1.Operation) (int, error) {
	w, ok := d.pending[key]
	if !ok {
		return 0, apierrors.NewBadRequest(fmt.Sprintf("%s %q is changed twice in one transaction", key.Resource, key.Name))
	}
	was := d.tx.Operations[w.operation]
	was.Action, was.Value, was.Index, was.ExpiresUnix = op.GetAction(), op.GetValue(), op.GetIndex(), op.GetExpiresUnix()
	if was.Action == storev1.Action_ACTION_DELETE && was.Precondition == storev1.Precondition_PRECONDITION_ABSENT {
		was.Action = storev1.Action_ACTION_UNSPECIFIED // Created and then deleted.
	}
	d.expect(key, w.operation)
	return w.operation, nil
}

// Changed yields the earlier steps' changes to a resource. A nil entry is a deletion.
func (d *Draft) Changed(resource string) iter.Seq2[state.Key, *state.Entry] {
	return func(yield func(state.Key, *state.Entry) bool) {
		for key, w := range d.pending {
			if key.Resource == resource && !yield(key, d.entry(key, w)) {
				return
			}
		}
	}
}
