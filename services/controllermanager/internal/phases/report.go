package phases

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/requeue"
)

// The bounds of the interval at which new measurements with the same outcomes are stored.
const (
	minResultsInterval = 5 * time.Second
	maxResultsInterval = time.Minute
)

// Event is an event to record on the workload.
type Event struct{ Type, Reason, Message string }

// Output is what a reconcile produces in addition to its writes.
type Output struct {
	Events []Event
	// RequeueAfter is the delay until the next reconcile, or 0 for none.
	RequeueAfter time.Duration
}

// Requeue requests a reconcile after a positive delay, unless one is due sooner.
func (o *Output) Requeue(after time.Duration) { o.RequeueAfter = requeue.Sooner(o.RequeueAfter, after) }

// Event adds an event.
func (o *Output) Event(kind, reason, format string, args ...any) {
	o.Events = append(o.Events, Event{kind, reason, fmt.Sprintf(format, args...)})
}

// Hold records why pods that use a deleted PVC are kept now. An empty reason means that none is. State may be nil.
func (m *Machine) Hold(reason string) {
	if m.State != nil {
		m.State.SetHold(reason)
	}
	if reason != "" && !m.WasHeld {
		m.Event(corev1.EventTypeWarning, "RolloutHeld", "%s", rollout.Hold{Reason: reason}.Message())
	}
}

// Throttle returns the state to store. New numbers with the same outcomes are stored only at intervals, which grow
// with the length of the phase.
func (m *Machine) Throttle(stored, state *rollout.State) *rollout.State {
	if stored == nil || slices.Equal(stored.Results, state.Results) {
		return state
	}
	unmeasured := *state
	unmeasured.Results = stored.Results
	sameOutcomes := slices.EqualFunc(stored.Results, state.Results, func(a, b rollout.Result) bool {
		return a.Check == b.Check && a.Outcome == b.Outcome
	})
	interval := min(max(m.Now.Sub(state.Since.Time)/12, minResultsInterval), maxResultsInterval)
	onlyNumbersChanged := sameOutcomes && unmeasured.String() == stored.String()
	if onlyNumbersChanged && !m.Passed(stored.Measured.Add(interval)) {
		return stored
	}
	state.Measured = m.Stamp()
	return state
}

// describe returns the numbers behind results.
func describe(results ...rollout.Result) string {
	var parts []string
	for _, r := range results {
		part := r.Check + ": " + cmp.Or(r.New, string(r.Outcome))
		if r.Stable != "" {
			part += " (stable: " + r.Stable + ")"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "; ")
}
