package state

import (
	"slices"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

// batch applies one command's transactions to a version of the state. They share the copied tree nodes, which
// makes group commit cheap.
type batch struct {
	base     *snapshot
	revision uint64
	count    int
	digest   uint64
	groups   map[groupKey]*group // modified groups
	last     *group              // the most recently used group
	due      tree[*Entry]        // shared with base until modified
	events   []Event
	packer   *packer

	results   []storev1.Result // preallocated for single puts, the common case
	revisions []uint64
}

type groupKey struct{ resource, namespace string }

func newBatch(base *snapshot, packer *packer) *batch {
	return &batch{base: base, revision: base.revision, count: base.count, digest: base.digest, groups: map[groupKey]*group{}, due: base.due, packer: packer}
}

// group returns a modifiable copy of a namespace's entries.
func (b *batch) group(resource, namespace string) *group {
	if g := b.last; g != nil && g.space.Namespace == namespace && g.space.Resource == resource {
		return g
	}
	key := groupKey{resource, namespace}
	g, ok := b.groups[key]
	if !ok {
		if known := b.base.group(resource, namespace); known != nil {
			g = known.copy(clone(b.base, known.items))
		} else {
			g = newGroup(resource, namespace)
		}
		b.groups[groupKey{g.space.Resource, g.space.Namespace}] = g
	}
	b.last = g
	return g
}

// get returns an entry without copying its group. Most transactions check entries that they do not modify.
func (b *batch) get(key Key) *Entry {
	g, ok := b.groups[groupKey{key.Resource, key.Namespace}]
	if !ok {
		g = b.base.group(key.Resource, key.Namespace)
	}
	if g == nil {
		return nil
	}
	e, _ := g.get(key.Name)
	return e
}

// apply validates a transaction and applies it atomically.
func (b *batch) apply(tx *storev1.Transaction) *storev1.Result {
	ops := tx.GetOperations()
	if e := tx.GetExpire(); e != nil {
		if len(ops) > 0 {
			return b.failure(0, nil)
		}
		return b.expire(e)
	}
	if len(ops) == 1 && ops[0].GetAction() == storev1.Action_ACTION_PUT {
		return b.putOne(ops[0])
	}
	found := make([]*Entry, len(ops))
	changed := changes{ops: ops}
	for i, op := range ops {
		key := keyOf(op.GetKey())
		found[i] = b.get(key)
		if !key.valid() || !wellFormed(op) || changed.before(i, key) || !holds(op, found[i]) {
			return b.failure(i, found[i])
		}
	}
	revisions := make([]uint64, len(ops))
	for i, op := range ops {
		switch op.GetAction() {
		case storev1.Action_ACTION_PUT:
			revisions[i] = b.put(op, found[i])
		case storev1.Action_ACTION_DELETE:
			revisions[i] = b.delete(found[i])
		}
	}
	return &storev1.Result{Revision: b.revision, FailedOperation: -1, Revisions: revisions}
}

func (b *batch) failure(operation int, found *Entry) *storev1.Result {
	r := &storev1.Result{Revision: b.revision, FailedOperation: int32(operation)}
	if found != nil {
		r.Found = found.ModRevision
	}
	return r
}

func holds(op *storev1.Operation, entry *Entry) bool {
	switch op.GetPrecondition() {
	case storev1.Precondition_PRECONDITION_ABSENT:
		return entry == nil
	case storev1.Precondition_PRECONDITION_PRESENT:
		return entry != nil
	case storev1.Precondition_PRECONDITION_REVISION:
		return entry != nil && entry.ModRevision == op.GetRevision()
	}
	return true
}

// putOne is the fast path of apply for a single put. It searches the tree once instead of twice, and undoes
// the insert in the rare case of a failed precondition.
func (b *batch) putOne(op *storev1.Operation) *storev1.Result {
	key := keyOf(op.GetKey())
	if !key.valid() || !wellFormed(op) {
		return b.failure(0, b.get(key))
	}
	group := b.group(key.Resource, key.Namespace)
	entry := &Entry{Key: StoredKey{group.space, key.Name}}
	prev := group.put(entry)
	if !holds(op, prev) {
		if prev != nil {
			group.put(prev)
		} else {
			group.delete(entry)
		}
		return b.failure(0, prev)
	}
	b.fill(entry, op, prev)
	if prev == nil {
		b.counted(entry.Key.Space, 1)
	}
	b.rehash(prev, entry)
	b.expires(prev, entry)
	b.events = append(b.events, Event{Revision: b.revision, Entry: entry, Prev: prev})
	return b.stored()
}

// expects preallocates events and results for a number of transactions.
func (b *batch) expects(transactions int) {
	b.events = make([]Event, 0, transactions)
	b.results, b.revisions = make([]storev1.Result, transactions), make([]uint64, transactions)
}

// stored returns the result of a put that was the only operation.
func (b *batch) stored() *storev1.Result {
	r, revisions := &b.results[0], b.revisions[:1:1]
	b.results, b.revisions = b.results[1:], b.revisions[1:]
	r.Revision, r.FailedOperation, r.Revisions = b.revision, -1, revisions
	revisions[0] = b.revision
	return r
}

// put stores an entry, replacing prev if there is one.
func (b *batch) put(op *storev1.Operation, prev *Entry) uint64 {
	key := op.GetKey()
	entry := &Entry{Key: StoredKey{b.group(key.GetResource(), key.GetNamespace()).space, key.GetName()}}
	b.fill(entry, op, prev)
	b.replace(prev, entry)
	b.events = append(b.events, Event{Revision: b.revision, Entry: entry, Prev: prev})
	return b.revision
}

// fill completes an entry that replaces prev, at the next revision. The entry's key is already set.
func (b *batch) fill(entry *Entry, op *storev1.Operation, prev *Entry) {
	b.revision++
	entry.CreateRevision, entry.ModRevision, entry.Expires = b.revision, b.revision, op.GetExpiresUnix()
	if prev != nil { // share memory with the previous version
		entry.Key.Space, entry.CreateRevision = prev.Key.Space, prev.CreateRevision
	}
	if prev != nil && slices.Equal(op.GetIndex(), prev.Index()) {
		entry.index = prev.index
	} else {
		entry.index = b.packer.names.index(op.GetIndex())
	}
	b.packer.keep(entry, op.GetValue())
}

// delete removes an entry, if there is one.
func (b *batch) delete(prev *Entry) uint64 {
	if prev == nil {
		return 0
	}
	b.revision++
	b.replace(prev, nil)
	b.events = append(b.events, Event{Revision: b.revision, Prev: prev})
	return b.revision
}

// replace substitutes entry for prev in the trees. Either may be nil.
func (b *batch) replace(prev, entry *Entry) {
	switch {
	case entry == nil:
		b.group(prev.Key.Resource, prev.Key.Namespace).delete(prev)
		b.counted(prev.Key.Space, -1)
	case prev == nil:
		b.counted(entry.Key.Space, 1)
		fallthrough
	default:
		b.group(entry.Key.Resource, entry.Key.Namespace).put(entry)
	}
	b.rehash(prev, entry)
	b.expires(prev, entry)
}

// counted adjusts the entry counts.
func (b *batch) counted(of *Space, by int) {
	b.count += by
	b.group(of.Resource, "").count += by
	if of.Namespace != "" {
		b.group(of.Resource, of.Namespace).count += by
	}
}

// commit returns the version of the state that includes the batch.
func (b *batch) commit(index uint64) *snapshot {
	next := *b.base
	next.revision, next.index, next.count, next.digest, next.due = b.revision, index, b.count, b.digest, b.due
	if len(b.groups) == 0 {
		return &next
	}
	next.groups = clone(b.base, b.base.groups)
	for _, g := range b.groups {
		if g.count == 0 {
			open(next.groups).Delete(g)
		} else {
			open(next.groups).ReplaceOrInsert(g)
		}
	}
	return &next
}
