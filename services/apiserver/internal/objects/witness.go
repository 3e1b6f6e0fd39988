package objects

import (
	"context"
	"time"

	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/store/transaction"
)

// Witness adds entries of internal tables to the transactions that discard data. It is called from any goroutine while a
// change is planned, after the change's own operation. It must not block, and it cannot reject the change.
type Witness interface {
	// Marked is called when an object is stored as terminating.
	Marked(d *transaction.Draft, obj registry.Object, now time.Time)
	// Removed is called when an object ceases to exist.
	Removed(d *transaction.Draft, was *state.Entry, obj registry.Object, now time.Time)
	// Reverted is called when an undo updates an object.
	Reverted(d *transaction.Draft, was *state.Entry, obj registry.Object, now time.Time)
}

// witnessStore reports that obj replaces was. old is as in store.
func (p *plan) witnessStore(ctx context.Context, was Stored, old, obj registry.Object) {
	switch {
	case p.witness == nil:
	case old == nil && obj.GetDeletionTimestamp() != nil:
		p.witness.Marked(&p.Draft, obj, p.now)
	case managerOf(ctx) == clientinfo.UndoName:
		p.witness.Reverted(&p.Draft, was.entry, obj, p.now)
	}
}
