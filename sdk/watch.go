package sdk

import (
	"context"
	"fmt"
	"iter"
	"reflect"
)

// EventType is the type of a watch event, relative to the watch's selectors.
type EventType int

// Event types.
const (
	// Added means that the object was created or now matches the selectors.
	Added EventType = iota + 1
	// Modified means that the object changed.
	Modified
	// Deleted means that the object was deleted or no longer matches the selectors.
	Deleted
	// Bookmark carries only a resourceVersion.
	Bookmark
)

// String returns the name that Kubernetes uses for the type.
func (t EventType) String() string {
	switch t {
	case Added:
		return "ADDED"
	case Modified:
		return "MODIFIED"
	case Deleted:
		return "DELETED"
	case Bookmark:
		return "BOOKMARK"
	}
	return fmt.Sprintf("EventType(%d)", int(t))
}

// Event is one change.
type Event[T AnyObject] struct {
	Type EventType
	// Object is the state after the change, or the last state for Deleted. It is nil in a Bookmark.
	Object T
	// ResourceVersion is the revision of the change.
	ResourceVersion string
	// InitialEventsEnd marks the Bookmark that ends the initial events.
	InitialEventsEnd bool
}

// WatchOptions selects the objects to watch and the starting revision.
type WatchOptions struct {
	// Namespace limits the watch to one namespace. Empty means all namespaces.
	Namespace string
	// LabelSelector and FieldSelector use Kubernetes' selector syntax.
	LabelSelector, FieldSelector string
	// ResourceVersion is the revision after which changes are sent. Take it from a list or an event.
	ResourceVersion string
	// SendInitialEvents first sends the existing objects as Added, and then a Bookmark with
	// InitialEventsEnd.
	SendInitialEvents bool
	// NetworkOnly limits pods to the fields that network policies use (names, labels, IP addresses, phase
	// and container ports), and omits changes to other fields.
	NetworkOnly bool
	// PeersOf is the name of a node. It limits all other Nodes to the fields that this node needs to reach them, and
	// omits changes to other fields.
	PeersOf string
	// OmitManagedFields requests the objects without metadata.managedFields, which is often a third of their size.
	// Updating such an object leaves that field unchanged.
	OmitManagedFields bool
	// Shared returns the pods and nodes of the client's [Config.Shared], if that is set. They must not be
	// modified.
	Shared bool
}

// Watcher is a stream of changes. It is not safe for concurrent use.
type Watcher[T AnyObject] struct{ stream *watchStream }

// Watch starts a watch, which runs until ctx ends or Stop is called. Errors are returned by [Watcher.Next].
func Watch[T AnyObject](ctx context.Context, c *Client, opts WatchOptions) *Watcher[T] {
	return newWatcher[T](ctx, c, opts, TypeNameOf[T](), false)
}

func newWatcher[T AnyObject](ctx context.Context, c *Client, opts WatchOptions, typ string, metadataOnly bool) *Watcher[T] {
	return &Watcher[T]{stream: newWatchStream(ctx, c, opts, typ, metadataOnly, reflect.TypeFor[T]())}
}

// Stop stops the watch and releases its stream.
func (w *Watcher[T]) Stop() { w.stream.cancel() }

// Next blocks until there is at least one event, and returns the events in order. If the server fails, the
// watch resumes on another server after the last event returned.
//
// [IsExpired] is true for the error if that event's revision has been compacted. If the stream breaks
// during the initial events, Next returns the transport error; start a new watch, because objects already
// received may have been deleted. When the watch's context ends, Next returns its error. After
// [ErrUnreachable], you can call Next again.
func (w *Watcher[T]) Next() ([]Event[T], error) {
	events, err := w.stream.next()
	if err != nil {
		return nil, err
	}
	typed := make([]Event[T], len(events))
	for i, e := range events {
		obj, _ := e.Object.(T) // A Bookmark has no object.
		typed[i] = Event[T]{Type: e.Type, Object: obj, ResourceVersion: e.ResourceVersion, InitialEventsEnd: e.InitialEventsEnd}
	}
	return typed, nil
}

// All iterates over the events until the watch ends, and finally yields the error from Next. Breaking out
// of the loop stops the watch.
//
//	for event, err := range sdk.Watch[*corev1.Pod](ctx, c, sdk.WatchOptions{SendInitialEvents: true}).All() {
func (w *Watcher[T]) All() iter.Seq2[Event[T], error] {
	return func(yield func(Event[T], error) bool) {
		defer w.Stop()
		for {
			events, err := w.Next()
			if err != nil {
				yield(Event[T]{}, err)
				return
			}
			for _, e := range events {
				if !yield(e, nil) {
					return
				}
			}
		}
	}
}
