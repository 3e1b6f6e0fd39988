package sdk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/status"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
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
	// omits changes to other fields. Older servers send whole Nodes.
	PeersOf string
	// OmitManagedFields requests the objects without metadata.managedFields, which is often a third of their size.
	// Updating such an object leaves that field unchanged. Older servers still send it.
	OmitManagedFields bool
	// Shared returns the pods and nodes of the client's [Config.Shared], if that is set. They must not be
	// modified.
	Shared bool
}

// Watcher is a stream of changes. It is not safe for concurrent use.
type Watcher[T AnyObject] struct {
	ctx     context.Context
	cancel  context.CancelFunc
	client  *Client
	typ     string // the watched type, which differs from T in a metadata-only watch
	only    bool   // metadata only
	opts    WatchOptions
	stream  apiv1.ObjectService_WatchClient
	wait    time.Duration
	codec   watchCodec
	typeURL string // of the last event
}

// Watch starts a watch, which runs until ctx ends or Stop is called. Errors are returned by [Watcher.Next].
func Watch[T AnyObject](ctx context.Context, c *Client, opts WatchOptions) *Watcher[T] {
	return newWatcher[T](ctx, c, opts, TypeNameOf[T](), false)
}

func newWatcher[T AnyObject](ctx context.Context, c *Client, opts WatchOptions, typ string, metadataOnly bool) *Watcher[T] {
	ctx, cancel := context.WithCancel(ctx)
	if opts.Shared && c.Shared() != nil && (typ == podType || typ == nodeType) && !metadataOnly {
		opts.OmitManagedFields = true
	}
	return &Watcher[T]{ctx: ctx, cancel: cancel, client: c, typ: typ, only: metadataOnly, opts: opts, codec: watchCodec{CodecV2: encoding.GetCodecV2(proto.Name)}}
}

// Stop stops the watch and releases its stream.
func (w *Watcher[T]) Stop() { w.cancel() }

// Next blocks until there is at least one event, and returns the events in order. If the server fails, the
// watch resumes on another server after the last event returned.
//
// [IsExpired] is true for the error if that event's revision has been compacted. If the stream breaks
// during the initial events, Next returns the transport error; start a new watch, because objects already
// received may have been deleted. When the watch's context ends, Next returns its error.
func (w *Watcher[T]) Next() ([]Event[T], error) {
	for {
		events, err := w.receive()
		if err == nil {
			w.wait = 0
			if len(events) > 0 {
				return events, nil
			}
			continue
		}
		w.stream = nil
		if w.ctx.Err() != nil {
			return nil, w.ctx.Err()
		}
		if w.opts.SendInitialEvents || !IsRetryable(err) {
			return nil, wrap(err, "watch", w.typ, w.opts.Namespace, "")
		}
		w.wait = min(max(2*w.wait, 10*time.Millisecond), time.Second)
		if !waitToRetry(w.ctx, w.wait, retryAfter(err)) {
			return nil, cmp.Or(w.ctx.Err(), wrap(err, "watch", TypeNameOf[T](), w.opts.Namespace, ""))
		}
	}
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

func (w *Watcher[T]) receive() ([]Event[T], error) {
	if w.stream == nil {
		stream, err := w.client.objects.Watch(w.ctx, &apiv1.WatchRequest{
			Type: w.typ, MetadataOnly: w.only, Namespace: w.opts.Namespace, LabelSelector: w.opts.LabelSelector,
			FieldSelector: w.opts.FieldSelector, ResourceVersion: w.opts.ResourceVersion,
			SendInitialEvents: w.opts.SendInitialEvents, NetworkOnly: w.opts.NetworkOnly, OmitManagedFields: w.opts.OmitManagedFields,
			PeersOf: w.opts.PeersOf,
		}, grpc.ForceCodecV2(&w.codec))
		if err != nil {
			return nil, fromGRPC(w.ctx, err)
		}
		w.stream = stream
	}
	if !w.client.observed {
		defer w.codec.release()
	}
	resp, err := w.stream.Recv()
	if errors.Is(err, io.EOF) {
		// A server that shuts down ends its streams without an error.
		return nil, status.Error(codes.Unavailable, "the server closed the watch")
	}
	if err != nil {
		return nil, fromGRPC(w.ctx, err)
	}
	events := make([]Event[T], 0, len(resp.GetEvents()))
	for _, e := range resp.GetEvents() {
		ev, err := w.decodeEvent(e)
		if err != nil {
			return nil, err
		}
		events = append(events, ev)
		w.passed(ev)
	}
	return events, nil
}

// passed records the revision to resume from. There is none during the initial events. The revision never
// decreases, because a bookmark from a lagging server must not rewind the watch.
func (w *Watcher[T]) passed(ev Event[T]) {
	if ev.InitialEventsEnd {
		w.opts.SendInitialEvents = false
	}
	if w.opts.SendInitialEvents {
		return
	}
	now, err := strconv.ParseUint(ev.ResourceVersion, 10, 64)
	if before, _ := strconv.ParseUint(w.opts.ResourceVersion, 10, 64); err == nil && now > before {
		w.opts.ResourceVersion = ev.ResourceVersion
	}
}

// decodeEvent decodes an event without retaining the receive buffer.
func (w *Watcher[T]) decodeEvent(e *apiv1.WatchEvent) (Event[T], error) {
	ev := Event[T]{ResourceVersion: strings.Clone(e.GetResourceVersion()), InitialEventsEnd: e.GetInitialEventsEnd()}
	switch e.GetType() {
	case apiv1.EventType_EVENT_TYPE_ADDED:
		ev.Type = Added
	case apiv1.EventType_EVENT_TYPE_MODIFIED:
		ev.Type = Modified
	case apiv1.EventType_EVENT_TYPE_DELETED:
		ev.Type = Deleted
	case apiv1.EventType_EVENT_TYPE_BOOKMARK:
		ev.Type = Bookmark
		return ev, nil
	default:
		return ev, fmt.Errorf("watch %s: unknown event type %v", TypeNameOf[T](), e.GetType())
	}
	if o := e.GetObject(); o != nil { // An unstructured object keeps a part of the URL as its kind.
		if o.TypeUrl != w.typeURL {
			w.typeURL = strings.Clone(o.TypeUrl)
		}
		o.TypeUrl = w.typeURL
	}
	// A Deleted event has the new resourceVersion, but the object as it was before the change.
	if shared := w.client.Shared(); shared != nil && w.opts.Shared && !w.opts.NetworkOnly && w.opts.PeersOf == "" && ev.Type != Deleted {
		obj, err := shared.decode(e.GetObject(), ev.ResourceVersion)
		if typed, ok := obj.(T); ok || err != nil {
			ev.Object = typed
			return ev, err
		}
	}
	var err error
	ev.Object, err = unwrap[T](e.GetObject())
	return ev, err
}
