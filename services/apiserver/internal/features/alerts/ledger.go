package alerts

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"time"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/rules"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The table in the state, and its spaces. All values are JSON.
const (
	table          = "_alerts"
	alertsSpace    = "alerts"
	receiversSpace = "receivers"
	rulesSpace     = "rules"
	silencesSpace  = "silences"
)

// maxWrite is the bytes of values after which a transaction ends.
const maxWrite = 1 << 20

// versionKey is rewritten with each change of the ledger, so that a former leader cannot overwrite its successor's work.
var versionKey = state.Key{Resource: table, Name: "version"}

var errSuperseded = errors.New("another leader has changed the alerts")

// ledger is what a leader hands to its successor.
type ledger struct {
	alerts alert.Set
	// receivers has the result of the last delivery by Audience.ID, and rules that of the last evaluation by Rule.ID.
	receivers, rules map[string]health
}

// health is the state of a receiver or a rule.
type health struct {
	// Name is that of the receiver or rule. It is empty for an invalid source of rules.
	Name    string       `json:"name,omitempty"`
	Source  rules.Source `json:"source,omitzero"`
	Error   string       `json:"error,omitempty"`
	Warning string       `json:"warning,omitempty"`
	// Since is when the failures, or the successes, began.
	Since time.Time `json:"since"`
	// Last is when a rule was last evaluated. It is stored only along with a change.
	Last time.Time `json:"last,omitzero"`
}

// after returns the health after an attempt.
func (h health) after(err error, now time.Time) health {
	if h.Since.IsZero() || (h.Error == "") != (err == nil) {
		h.Since = now
	}
	if h.Error = ""; err != nil {
		h.Error = alert.Line(err.Error(), 1024)
	}
	return h
}

func sameHealth(a, b health) bool {
	return a.Error == b.Error && a.Warning == b.Warning && a.Since.Equal(b.Since)
}

func readLedger(view state.View) ledger {
	return ledger{
		alerts: readSpace[alert.Alert](view, alertsSpace), receivers: readSpace[health](view, receiversSpace),
		rules: readSpace[health](view, rulesSpace),
	}
}

func readSpace[T any](view state.View, space string) map[string]T {
	values := map[string]T{}
	for e := range view.List(table, space) {
		var value T
		_ = json.Unmarshal(e.Value(), &value) // Only put writes it, and checksums guard it.
		values[e.Key.Name] = value
	}
	return values
}

func (l ledger) clone() ledger {
	return ledger{alerts: maps.Clone(l.alerts), receivers: maps.Clone(l.receivers), rules: maps.Clone(l.rules)}
}

// book is the leader's ledger, with what is stored of it.
type book struct {
	ledger
	stored  ledger
	version uint64
}

// refresh reads the ledger, unless this server wrote it last. Transitions that could not be stored are thus kept.
func (b *book) refresh(view state.View) {
	var version uint64
	if e, ok := view.Get(versionKey); ok {
		version = e.ModRevision
	}
	if b.alerts == nil || version != b.version {
		stored := readLedger(view)
		*b = book{ledger: stored.clone(), stored: stored, version: version}
	}
}

// save stores the transitions, in as many transactions as their size requires.
func (b *book) save(ctx context.Context, replica Replica) error {
	for {
		var w write
		diff(&w, alertsSpace, b.stored.alerts, b.alerts, alert.SameState)
		diff(&w, receiversSpace, b.stored.receivers, b.receivers, sameHealth)
		diff(&w, rulesSpace, b.stored.rules, b.rules, sameHealth)
		if len(w.operations) == 0 {
			return nil
		}
		version := put(versionKey.Namespace, versionKey.Name, b.version)
		version.Precondition = storev1.Precondition_PRECONDITION_ABSENT
		if b.version != 0 {
			version.Precondition, version.Revision = storev1.Precondition_PRECONDITION_REVISION, b.version
		}
		result, err := replica.Apply(ctx, &storev1.Transaction{Operations: append(w.operations, version)})
		if err != nil {
			return err
		}
		if result.GetFailedOperation() >= 0 {
			return errSuperseded
		}
		b.version = result.GetRevisions()[len(w.operations)]
		for _, done := range w.done {
			done()
		}
	}
}

// write is a transaction in the making.
type write struct {
	operations []*storev1.Operation
	bytes      int
	// done records the operations as stored.
	done []func()
}

// diff adds the operations that turn stored into wanted, as far as they fit.
func diff[T any](w *write, space string, stored, wanted map[string]T, same func(a, b T) bool) {
	for name, value := range wanted {
		if old, ok := stored[name]; (!ok || !same(old, value)) && w.bytes < maxWrite {
			operation := put(space, name, value)
			w.operations, w.bytes = append(w.operations, operation), w.bytes+len(operation.Value)
			w.done = append(w.done, func() { stored[name] = value })
		}
	}
	for name := range stored {
		if _, ok := wanted[name]; !ok && w.bytes < maxWrite {
			w.operations, w.bytes = append(w.operations, remove(space, name)), w.bytes+len(name)
			w.done = append(w.done, func() { delete(stored, name) })
		}
	}
}

func put(space, name string, value any) *storev1.Operation {
	encoded, _ := json.Marshal(value) // These types can be encoded.
	key := &storev1.Key{Resource: table, Namespace: space, Name: name}
	return &storev1.Operation{Key: key, Action: storev1.Action_ACTION_PUT, Value: encoded}
}

func remove(space, name string) *storev1.Operation {
	return &storev1.Operation{Key: &storev1.Key{Resource: table, Namespace: space, Name: name}, Action: storev1.Action_ACTION_DELETE}
}
