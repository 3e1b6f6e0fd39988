package state

import (
	"errors"
	"slices"
)

// ErrOwnerDeleted ends a watch whose owner has been deleted; see EndWith.
var ErrOwnerDeleted = errors.New("the owner of the watched resource was deleted")

// owner is an entry whose deletion ends a watch.
type owner struct {
	key     Key
	changes Watcher
}

// EndWith ends the watch when an entry that exists at a revision is deleted. Next returns all events that precede the
// deletion, and then ErrOwnerDeleted.
func (w *Watcher) EndWith(key Key, revision uint64) {
	w.owner = &owner{key, Watcher{history: w.history, key: topicKey{resource: key.Resource}, cursor: revision}}
}

// check returns ErrOwnerDeleted if the entry was deleted since the last call. The history must be locked.
func (o *owner) check() error {
	deletes := func(e Event) bool { return e.Entry == nil && e.Prev.Key.Plain() == o.key }
	for {
		events, err := o.changes.take()
		if len(events) == 0 {
			return err
		}
		if slices.ContainsFunc(events, deletes) {
			return ErrOwnerDeleted
		}
	}
}
