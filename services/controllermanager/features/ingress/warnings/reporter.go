// Package warnings turns the findings of the ingress controllers into events. It repeats a warning while its
// cause persists, and then marks it as resolved, even if an earlier leader or version emitted it.
package warnings

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// Component is the source of the events. A leader resolves every warning from this source that no controller
// reports, so nothing else may emit warnings under this name.
const Component = "muster-ingress"

const (
	// repeatInterval is how often an active warning is repeated, because events expire after an hour.
	repeatInterval = 30 * time.Minute
	// roundInterval separates two rounds. Event times have a resolution of one second, and must order a
	// recurring warning after its resolution.
	roundInterval = time.Second
	// maxEventsPerRound limits bursts. Thousands of routes may lose their Gateway at the same time, and the
	// recorder drops events when its queue is full.
	maxEventsPerRound = 100
	// maxActivePerReason limits the active events of one object and reason, because an Ingress may have
	// thousands of invalid paths. The rest are emitted as these are resolved.
	maxActivePerReason = 50
	// inheritDelay is how long a new leader's controllers have to rediscover existing problems. A problem that
	// they find later is resolved and then reported again.
	inheritDelay = 30 * time.Second
)

// Recorder writes events of the source Component, and must not block.
type Recorder interface {
	EventAbout(obj sdk.AnyObject, eventType, reason, format string, args ...any)
}

// Reporter emits and resolves warning events. The controllers share it, each through its own Source.
type Reporter struct {
	client *sdk.Client
	events Recorder
	woken  chan struct{}

	mu      sync.Mutex
	sources []*Source
	known   map[warningKey]*warningState
}

// warningKey identifies one message about one object.
type warningKey struct {
	about           types.UID
	reason, message string
}

// byReason returns the key without its message.
func (n warningKey) byReason() warningKey { return warningKey{about: n.about, reason: n.reason} }

// warningState tracks whether a warning was emitted, and when it is due.
type warningState struct {
	// object is nil for a warning that an earlier leader emitted.
	object sdk.AnyObject
	where  corev1.ObjectReference
	cause  finding.Finding
	// holders counts the keys that report the warning. An Ingress may have the same warning on many hosts.
	holders       int
	due           time.Time
	note, emitted bool
}

// New creates a reporter, which emits nothing until Run.
func New(client *sdk.Client, events Recorder) *Reporter {
	return &Reporter{client: client, events: events, woken: make(chan struct{}, 1), known: map[warningKey]*warningState{}}
}

// Run emits events until ctx ends, which must happen when leadership ends.
func (t *Reporter) Run(ctx context.Context) error {
	var g errgroup.Group
	g.Go(func() error {
		for wait.Sleep(ctx, inheritDelay) {
			if t.inherit(ctx) == nil { // Leader election already logs unreachable servers.
				break
			}
		}
		return nil
	})
	for {
		var due <-chan time.Time
		if next := t.round(time.Now()); !next.IsZero() {
			due = time.After(time.Until(next))
		}
		wait.Sleep(ctx, roundInterval)
		select {
		case <-ctx.Done():
			return g.Wait()
		case <-t.woken:
		case <-due:
		}
	}
}

// Reset drops all state. Call it after the controllers have stopped, because they miss changes until the next term.
func (t *Reporter) Reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.known)
	for _, s := range t.sources {
		clear(s.held)
	}
}

func (t *Reporter) wake() { wait.Notify(t.woken) }

// round emits the events that are due, and returns when the next is due, or the zero time.
func (t *Reporter) round(now time.Time) (next time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	holding, active := map[warningKey]bool{}, map[warningKey]int{}
	for n, w := range t.known {
		if w.holders > 0 {
			holding[n.byReason()] = true
			if w.emitted {
				active[n.byReason()]++
			}
		}
	}
	spent := 0
	for n, w := range t.known {
		fresh := w.holders > 0 && !w.emitted
		if (w.holders > 0 && w.note && w.emitted) || (fresh && active[n.byReason()] >= maxActivePerReason) {
			continue
		}
		if spent < maxEventsPerRound && !w.due.After(now) && t.emit(n, w, holding[n.byReason()], now) {
			spent++
			if fresh {
				active[n.byReason()]++
			}
		}
		if t.known[n] != nil && (next.IsZero() || w.due.Before(next)) {
			next = w.due
		}
	}
	return next
}

// emit repeats or resolves a warning, and reports whether that took an event. others is set if the object has
// another warning with the same reason.
func (t *Reporter) emit(n warningKey, w *warningState, others bool, now time.Time) bool {
	if w.holders > 0 {
		if w.note {
			t.events.EventAbout(w.object, corev1.EventTypeNormal, n.reason, "%s", n.message)
		} else {
			t.events.EventAbout(w.object, corev1.EventTypeWarning, n.reason, "%s", withCause(n.message, w.cause))
		}
		w.emitted, w.due = true, now.Add(repeatInterval)
		return true
	}
	delete(t.known, n)
	reason := warning.Resolved
	if others {
		reason = warning.Outdated
	}
	for _, s := range t.sources {
		if obj := s.find(w.where.Kind, w.where.Namespace, w.where.Name); obj != nil && obj.GetUID() == n.about {
			t.events.EventAbout(obj, corev1.EventTypeNormal, reason, "%s", warning.ResolvedMessage(n.reason, n.message))
			return true
		}
	}
	return false
}

// withCause attaches a cause to a warning's message. A harmless warning gets an empty list, so that readers do not
// parse its message.
func withCause(message string, cause finding.Finding) error {
	err := &finding.Error{Err: errors.New(message)}
	if cause.Code != "" {
		err.Findings = []finding.Finding{cause}
	}
	return err
}

// inherit adopts the warnings that earlier leaders left active. Those that no controller reports with the
// same text, such as the wording of another version, are resolved.
func (t *Reporter) inherit(ctx context.Context) error {
	page, err := sdk.List[*corev1.Event](ctx, t.client, sdk.ListOptions{FieldSelector: "reportingComponent=" + Component})
	if err != nil {
		return err
	}
	byObject := map[types.UID][]*corev1.Event{}
	for _, e := range page.Items {
		// Anyone can put this component's name on an event. Resolving it would quote it in the object's namespace.
		if e.Namespace == cmp.Or(e.InvolvedObject.Namespace, metav1.NamespaceDefault) {
			byObject[e.InvolvedObject.UID] = append(byObject[e.InvolvedObject.UID], e)
		}
	}
	defer t.wake()
	t.mu.Lock()
	defer t.mu.Unlock()
	for uid, events := range byObject {
		for _, e := range warning.Active(events, uid) {
			n := warningKey{uid, e.Reason, e.Message}
			if t.known[n] == nil {
				t.known[n] = &warningState{where: e.InvolvedObject, due: time.Now()}
			}
			t.known[n].emitted = true
		}
	}
	return nil
}
