package objects

import (
	"log/slog"
	"time"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/services/apiserver/internal/fieldmanager"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/store/transaction"
)

// step plans one change against the view of p. It may be called several times, each time with a new plan, and
// keeps no state between calls.
type step func(p *plan) (Outcome, error)

// plan builds one transaction of changes to objects.
type plan struct {
	transaction.Draft
	log      *slog.Logger // of panics; may be nil
	kinds    *registry.Table
	fields   *fieldmanager.Tracker
	witness  Witness // may be nil
	now      time.Time
	dryRun   bool
	ledger   ledger                    // nil unless a namespace with quotas is changed
	provided transaction.Keys          // created implicitly, see createCompanions
	claims   map[registry.Claim]string // owner, or "" if this plan releases the claim; nil while empty
}

func (c *committer) newPlan(view state.View, now time.Time) *plan {
	return &plan{View: view, log: c.log, kinds: c.kinds.at(view), fields: c.fields, witness: c.witness, now: now}
}

// take plans a step. Steps of several callers are planned together, so a panic fails only its own step.
func (p *plan) take(st step) (o Outcome, err error) {
	defer panics.Recover(p.log, "planning a change", &err)
	return st(p)
}

// put returns the operation that stores obj, whose encoding is value.
func (p *plan) put(k *registry.Kind, obj registry.Object, value []byte) *storev1.Operation {
	return &storev1.Operation{
		Action: storev1.Action_ACTION_PUT, Value: value,
		Index: indexOf(k, obj), ExpiresUnix: expiryOf(k, obj, p.now),
	}
}

// expiryOf returns when obj expires, in Unix seconds; 0 means never. Objects with finalizers do not expire,
// because a controller must observe their deletion.
func expiryOf(k *registry.Kind, obj registry.Object, now time.Time) int64 {
	if k.Expires == nil || len(obj.GetFinalizers()) > 0 {
		return 0
	}
	at := k.Expires(obj, now)
	if at.IsZero() {
		return 0
	}
	return max(at.Add(time.Second-1).Unix(), 1) // Round up, so that it never expires early.
}
