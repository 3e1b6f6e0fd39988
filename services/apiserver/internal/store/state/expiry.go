package state

import storev1 "github.com/musterhq/muster/proto/muster/store/v1"

// expires updates the expiry tree for a changed entry. Either argument may be nil.
func (b *batch) expires(prev, entry *Entry) {
	goes := prev != nil && prev.Expires != 0
	comes := entry != nil && entry.Expires != 0
	if !goes && !comes {
		return
	}
	if b.due == b.base.due {
		b.due = clone(b.base, b.base.due)
	}
	if goes {
		open(b.due).Delete(prev)
	}
	if comes {
		open(b.due).ReplaceOrInsert(entry)
	}
}

// expire deletes expired entries. It reads no clock, so all members delete the same ones.
func (b *batch) expire(e *storev1.Expire) *storev1.Result {
	var gone []*Entry
	open(b.due).Ascend(func(entry *Entry) bool {
		if len(gone) >= int(e.GetLimit()) || entry.Expires > e.GetUntilUnix() {
			return false
		}
		gone = append(gone, entry)
		return true
	})
	for _, entry := range gone {
		b.delete(entry)
	}
	return &storev1.Result{Revision: b.revision, FailedOperation: -1}
}

// NextExpiry returns the next expiry time in Unix seconds, or false if no entry expires.
func (v View) NextExpiry() (int64, bool) {
	next, ok := open(v.at.due).Min()
	if !ok {
		return 0, false
	}
	return next.Expires, true
}
