package warnings

import (
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
)

// Finding is a warning or a note for the author of an object.
type Finding struct {
	Object          sdk.AnyObject
	Reason, Message string
	// Cause is attached to the event. It is zero for a warning that no reader should act on.
	Cause finding.Finding
	// Note makes it a Normal event, which is emitted once and never resolved.
	Note bool
	// Delay is how long the finding must persist before it is emitted.
	Delay time.Duration
}

// Finder returns the current version of an object, or nil. It may ignore the kind, because UIDs are compared.
// It is called with the reporter's lock held.
type Finder func(kind, namespace, name string) sdk.AnyObject

// In finds the objects of a cache.
func In[T sdk.AnyObject](cache *informer.Informer[T]) Finder {
	return func(_, namespace, name string) sdk.AnyObject {
		if obj, ok := cache.Get(namespace, name); ok {
			return obj
		}
		return nil
	}
}

// NoFinder is the Finder of a controller whose objects are found by the other sources.
func NoFinder(_, _, _ string) sdk.AnyObject { return nil }

// Source collects the findings of one controller.
type Source struct {
	reporter *Reporter
	find     Finder
	held     map[controller.Request]map[warningKey]bool
}

// Source adds a source. A warning is marked as resolved only if some source still finds its object.
func (t *Reporter) Source(find Finder) *Source {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := &Source{reporter: t, find: find, held: map[controller.Request]map[warningKey]bool{}}
	t.sources = append(t.sources, s)
	return s
}

// Report replaces the findings of a key. Earlier findings with one of the undecided reasons are kept.
func (s *Source) Report(key controller.Request, findings []Finding, undecided ...string) {
	t := s.reporter
	t.mu.Lock()
	defer t.mu.Unlock()
	before, now := s.held[key], map[warningKey]bool{}
	for _, f := range findings {
		n := warningKey{f.Object.GetUID(), f.Reason, warning.Truncate(f.Message)}
		if !before[n] && !now[n] {
			t.hold(n, f)
		}
		now[n] = true
		t.known[n].object = f.Object
		t.known[n].cause = f.Cause
	}
	for n := range before {
		if slices.Contains(undecided, n.reason) {
			now[n] = true
		} else if !now[n] {
			t.release(n)
		}
	}
	s.held[key] = now
	if len(now) == 0 {
		delete(s.held, key)
	}
}

func (t *Reporter) hold(n warningKey, f Finding) {
	if t.known[n] == nil {
		where := corev1.ObjectReference{Kind: reflect.TypeOf(f.Object).Elem().Name(), Namespace: f.Object.GetNamespace(), Name: f.Object.GetName()}
		t.known[n] = &warningState{where: where, note: f.Note}
	}
	w := t.known[n]
	w.holders++
	if w.holders == 1 {
		w.due = time.Now().Add(f.Delay)
		t.wake()
	}
}

func (t *Reporter) release(n warningKey) {
	w := t.known[n]
	w.holders--
	switch {
	case w.holders > 0:
	case w.note || !w.emitted:
		delete(t.known, n)
	default:
		w.due = time.Now()
		t.wake()
	}
}
