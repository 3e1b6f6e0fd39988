package objects

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// ErrDefinitionChanged ends a watch of custom resources whose CRD was changed or deleted.
var ErrDefinitionChanged = apierrors.NewResourceExpired("the CustomResourceDefinition was changed or deleted")

// WatchOptions are the parameters of a watch.
type WatchOptions struct {
	LabelSelector, FieldSelector string
	// ResourceVersion is the version after which changes are sent. "" and "0" send the current state first,
	// unless SendInitialEvents says otherwise.
	ResourceVersion      string
	ResourceVersionMatch metav1.ResourceVersionMatch
	// SendInitialEvents requests the current state, followed by a bookmark.
	SendInitialEvents *bool
	// Bookmarks requests periodic bookmarks.
	Bookmarks bool
	// NetworkOnly reduces pods to the fields that network policies use, and skips changes to other fields.
	NetworkOnly bool
	// Projection, if set, reduces the objects of a built-in kind. Changes to other fields are skipped.
	Projection Projection
}

// Projection returns the encoding of some fields of a stored object. The result must not be modified.
type Projection func(*state.Entry) []byte

// Event is a change as seen through the selectors of a watch.
type Event struct {
	Type watch.EventType
	// Object after the change, or before it for a deletion; unset in bookmarks.
	Object Stored
	// Revision of the change.
	Revision uint64
	// InitialEnd marks the bookmark that ends the initial events.
	InitialEnd bool
}

// Watcher delivers events in order. It is not safe for concurrent use, and need not be closed.
type Watcher struct {
	target Target
	kinds  func() *registry.Table
	sel    *selector
	// keySelector prefilters stored objects that must be converted before sel applies. It is nil if no
	// conversion is needed.
	keySelector *selector
	cursor      *state.Watcher
	initial     initialEvents
	marks       bool
	schedule    bookmarkSchedule
	project     Projection // may be nil

	// parent is the context of Next's caller, and due is its child that ends when the next bookmark is due.
	// It is reused, because creating a context costs as much as sending an event.
	parent, due context.Context
	unschedule  context.CancelFunc
}

// Watch starts a watch. A compacted revision is an error with reason Expired, here or from Next.
func (s *Service) Watch(ctx context.Context, t Target, o WatchOptions) (*Watcher, error) {
	sel, err := s.selector(ctx, t.Kind, o.LabelSelector, o.FieldSelector)
	if err != nil {
		return nil, err
	}
	seen := t
	if o.NetworkOnly {
		if t.Kind.GroupResource() != pods {
			return nil, apierrors.NewBadRequest("network_only can be set only for pods, not " + t.Kind.Resource)
		}
		seen.Subresource, o.Projection = "network", networkOf
	}
	if err := s.authorizeSelected(ctx, "watch", seen, sel); err != nil {
		return nil, err
	}
	if err := o.validate(); err != nil {
		return nil, err
	}
	w := &Watcher{target: t, kinds: s.Kinds, sel: sel, marks: o.Bookmarks, schedule: s.bookmarkSchedule(ctx, t, o), project: o.Projection}
	if converts(ctx, t.Kind) || (t.Kind.Conversion != nil && sel.specific) {
		w.keySelector = sel.byKey()
	}
	from, err := s.start(ctx, w, o)
	if err != nil {
		return nil, err
	}
	w.cursor, err = s.replica.Store().Watch(t.Kind.StoreResource(), t.Namespace, sel.index(), from)
	if err != nil {
		return nil, w.failed(err, from)
	}
	if t.Kind.DefinedBy != "" {
		view, key := s.replica.Store().View(), state.Key{Resource: definitions.String(), Name: t.Kind.DefinedBy}
		if _, ok := view.Get(key); !ok {
			return nil, ErrDefinitionChanged
		}
		w.cursor.EndWith(key, view.Revision())
	}
	switch user, _ := access.UserFrom(ctx); user.Role() {
	case accessv1.Role_ROLE_SERVER, accessv1.Role_ROLE_SCHEDULER, accessv1.Role_ROLE_CONTROLLER_MANAGER:
		w.cursor.Urgent = true // Their decisions must not wait for the deliveries to all agents.
	}
	return w, nil
}

// Next returns the next events, at least one; it blocks until there are some or
// ctx ends. The slice is valid until the next call.
func (w *Watcher) Next(ctx context.Context) ([]Event, error) {
	for w.Pending() {
		if out, err := w.nextInitial(ctx); len(out) > 0 || err != nil {
			return out, err
		}
	}
	for {
		events, err := w.wait(ctx)
		if err != nil {
			return nil, err
		}
		if events == nil {
			w.scheduleMark(ctx)
			return []Event{{Type: watch.Bookmark, Revision: w.cursor.Progress()}}, nil
		}
		if k := w.target.Kind; k.DefinedBy != "" && outdated(k, w.kinds()) {
			return nil, ErrDefinitionChanged
		}
		filter := w.filter
		if w.keySelector != nil {
			filter = func(events []state.Event) ([]Event, error) { return w.filterConverted(ctx, events) }
		}
		out, err := filter(events)
		if len(out) > 0 || err != nil {
			return out, err
		}
	}
}

// wait returns the next changes of the state, or nil when a bookmark is due.
func (w *Watcher) wait(ctx context.Context) ([]state.Event, error) {
	waiting := ctx
	if w.marks {
		if w.parent != ctx {
			w.scheduleMark(ctx)
		}
		waiting = w.due
	}
	events, err := w.cursor.Next(waiting)
	switch {
	case err == nil:
		return events, nil
	case errors.Is(err, state.ErrOwnerDeleted):
		return nil, ErrDefinitionChanged
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case waiting.Err() != nil:
		return nil, nil
	}
	return nil, w.failed(err, w.cursor.Progress())
}

func (w *Watcher) failed(err error, at uint64) error {
	if errors.Is(err, state.ErrTooOld) {
		return apierrors.NewResourceExpired(fmt.Sprintf("too old resource version: %d", at))
	}
	return fmt.Errorf("watch %s: %w", w.target.Kind.Resource, err)
}

// filter converts changes of the state to the events that match the selectors.
func (w *Watcher) filter(events []state.Event) ([]Event, error) {
	out := make([]Event, 0, len(events))
	for _, e := range events {
		before, err := w.selects(e.Prev)
		if err != nil {
			return nil, err
		}
		after, err := w.selects(e.Entry)
		if err != nil {
			return nil, err
		}
		switch {
		case before && after && w.project != nil && bytes.Equal(w.project(e.Prev), w.project(e.Entry)):
		case after:
			out = append(out, Event{Type: written(before), Object: w.object(e.Entry), Revision: e.Revision})
		case before:
			out = append(out, Event{Type: watch.Deleted, Object: w.last(e), Revision: e.Revision})
		}
	}
	return out, nil
}

// object returns an entry as the watcher sees it.
func (w *Watcher) object(e *state.Entry) Stored {
	if w.project != nil {
		return storedValue(w.target.Kind, w.project(e), e.ModRevision)
	}
	return listedEntry(w.target.Kind, e)
}

// last returns the last state of an object that an event removes from the watch. Its value stays packed, because a
// slow client holds a whole batch of events.
func (w *Watcher) last(e state.Event) Stored {
	o := w.object(e.Prev)
	o.Revision = e.Revision
	return o
}

// written returns the event type for an object that matches after the change.
func written(before bool) watch.EventType {
	if before {
		return watch.Modified
	}
	return watch.Added
}

func (w *Watcher) selects(e *state.Entry) (bool, error) {
	if e == nil {
		return false, nil
	}
	if w.keySelector != nil {
		return w.keySelector.matches(e)
	}
	return w.sel.matches(e)
}
