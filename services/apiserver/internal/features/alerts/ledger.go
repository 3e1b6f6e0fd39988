package alerts

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/history"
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
	// history is set only in the leader's ledger.
	history history.Log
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
	// RetryAt is the time before which a receiver wants no request.
	RetryAt time.Time `json:"retryAt,omitzero"`
	// Rejected has the IDs of the alerts that a receiver has rejected while it accepted others. Selective is set if Error
	// concerns only those alerts.
	Rejected  []string `json:"rejected,omitempty"`
	Selective bool     `json:"selective,omitempty"`
}

// after returns the health after an attempt.
func (h health) after(err error, now time.Time) health {
	if h.Since.IsZero() || (h.Error == "") != (err == nil) {
		h.Since = now
	}
	h.Error = ""
	if err != nil {
		h.Error = alert.Line(err.Error(), 1024)
	}
	return h
}

func sameHealth(a, b health) bool {
	sameRejections := a.Selective == b.Selective && slices.Equal(a.Rejected, b.Rejected)
	return sameRejections && a.Error == b.Error && a.Warning == b.Warning && a.Since.Equal(b.Since) && a.RetryAt.Equal(b.RetryAt)
}

// versionOf returns the version of the stored ledger, or 0.
func versionOf(view state.View) uint64 {
	e, exists := view.Get(versionKey)
	if !exists {
		return 0
	}
	return e.ModRevision
}

func readLedger(view state.View) ledger {
	return ledger{
		alerts:    readSpace[alert.Alert](view, alertsSpace),
		receivers: readSpace[health](view, receiversSpace),
		rules:     readSpace[health](view, rulesSpace),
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
	return ledger{
		alerts:    maps.Clone(l.alerts),
		receivers: maps.Clone(l.receivers),
		rules:     maps.Clone(l.rules),
		history:   maps.Clone(l.history),
	}
}

// ledgerCache is the leader's ledger, with what is stored of it.
type ledgerCache struct {
	ledger
	stored  ledger
	version uint64
}

// refresh reads the ledger, unless this server wrote it last. Transitions that could not be stored are thus kept.
func (c *ledgerCache) refresh(view state.View) {
	version := versionOf(view)
	if c.alerts != nil && version == c.version {
		return
	}
	stored := readLedger(view)
	stored.history = readHistory(view)
	*c = ledgerCache{ledger: stored.clone(), stored: stored, version: version}
}

// save stores the transitions, in as many transactions as their size requires.
func (c *ledgerCache) save(ctx context.Context, replica Replica) error {
	space := func(name string) state.Key { return state.Key{Resource: table, Namespace: name} }
	sameRecord := func(a, b *history.Record) bool { return a == b }
	for {
		var w write
		diff(&w, space(alertsSpace), c.stored.alerts, c.alerts, alert.SameState, putAt)
		diff(&w, space(receiversSpace), c.stored.receivers, c.receivers, sameHealth, putAt)
		diff(&w, space(rulesSpace), c.stored.rules, c.rules, sameHealth, putAt)
		diff(&w, state.Key{Resource: historyTable}, c.stored.history, c.history, sameRecord, putRecord)
		if len(w.operations) == 0 {
			return nil
		}
		version := put(versionKey.Namespace, versionKey.Name, c.version)
		version.Precondition = storev1.Precondition_PRECONDITION_ABSENT
		if c.version != 0 {
			version.Precondition = storev1.Precondition_PRECONDITION_REVISION
			version.Revision = c.version
		}
		result, err := replica.Apply(ctx, &storev1.Transaction{Operations: append(w.operations, version)})
		if err != nil {
			return err
		}
		if result.GetFailedOperation() >= 0 {
			return errSuperseded
		}
		c.version = result.GetRevisions()[len(w.operations)]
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

func (w *write) add(operation *storev1.Operation, done func()) {
	w.operations = append(w.operations, operation)
	w.bytes += len(operation.Key.Name) + len(operation.Value)
	w.done = append(w.done, done)
}

// diff adds the operations that turn stored into wanted, as far as they fit. key lacks the name.
func diff[T any](
	w *write, key state.Key, stored, wanted map[string]T, same func(a, b T) bool, encode func(state.Key, T) *storev1.Operation,
) {
	for name, value := range wanted {
		old, exists := stored[name]
		changed := !exists || !same(old, value)
		if changed && w.bytes < maxWrite {
			key.Name = name
			w.add(encode(key, value), func() { stored[name] = value })
		}
	}
	for name := range stored {
		_, keep := wanted[name]
		if !keep && w.bytes < maxWrite {
			key.Name = name
			w.add(operationOn(key, storev1.Action_ACTION_DELETE), func() { delete(stored, name) })
		}
	}
}

func operationOn(key state.Key, action storev1.Action) *storev1.Operation {
	return &storev1.Operation{Key: &storev1.Key{Resource: key.Resource, Namespace: key.Namespace, Name: key.Name}, Action: action}
}

func putAt[T any](key state.Key, value T) *storev1.Operation {
	operation := operationOn(key, storev1.Action_ACTION_PUT)
	operation.Value, _ = json.Marshal(value) // These types can be encoded.
	return operation
}

func put(space, name string, value any) *storev1.Operation {
	return putAt(state.Key{Resource: table, Namespace: space, Name: name}, value)
}

func remove(space, name string) *storev1.Operation {
	return operationOn(state.Key{Resource: table, Namespace: space, Name: name}, storev1.Action_ACTION_DELETE)
}
