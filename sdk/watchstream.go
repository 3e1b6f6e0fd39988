package sdk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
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

// watchStream implements a Watcher. It has no type parameter, because Go compiles a generic type's methods again in
// every package that uses the type.
type watchStream struct {
	ctx     context.Context
	cancel  context.CancelFunc
	client  *Client
	goType  reflect.Type // of the events' objects
	typ     string       // the watched type, which differs from goType in a metadata-only watch
	only    bool         // metadata only
	opts    WatchOptions
	stream  apiv1.ObjectService_WatchClient
	wait    time.Duration
	codec   watchCodec
	typeURL string // of the last event
}

func newWatchStream(ctx context.Context, c *Client, opts WatchOptions, typ string, metadataOnly bool, goType reflect.Type) *watchStream {
	ctx, cancel := context.WithCancel(ctx)
	if opts.Shared && c.Shared() != nil && (typ == podType || typ == nodeType) && !metadataOnly {
		opts.OmitManagedFields = true
	}
	codec := watchCodec{CodecV2: encoding.GetCodecV2(proto.Name)}
	return &watchStream{ctx: ctx, cancel: cancel, client: c, goType: goType, typ: typ, only: metadataOnly, opts: opts, codec: codec}
}

func (w *watchStream) next() ([]Event[AnyObject], error) {
	if err := w.client.reach.awaitFirst(w.ctx); err != nil {
		return nil, wrap(err, "watch", w.typ, w.opts.Namespace, "")
	}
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
			return nil, cmp.Or(w.ctx.Err(), wrap(err, "watch", w.typ, w.opts.Namespace, ""))
		}
	}
}

func (w *watchStream) receive() ([]Event[AnyObject], error) {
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
	events := make([]Event[AnyObject], 0, len(resp.GetEvents()))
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
func (w *watchStream) passed(ev Event[AnyObject]) {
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
func (w *watchStream) decodeEvent(e *apiv1.WatchEvent) (Event[AnyObject], error) {
	ev := Event[AnyObject]{ResourceVersion: strings.Clone(e.GetResourceVersion()), InitialEventsEnd: e.GetInitialEventsEnd()}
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
		return ev, fmt.Errorf("watch %s: unknown event type %v", w.typ, e.GetType())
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
		if err != nil || reflect.TypeOf(obj) == w.goType {
			ev.Object = obj
			return ev, err
		}
	}
	ev.Object = reflect.New(w.goType.Elem()).Interface().(AnyObject)
	return ev, decodeInto(objectOf(e.GetObject()), ev.Object)
}
