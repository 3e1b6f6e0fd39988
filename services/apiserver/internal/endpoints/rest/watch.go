package rest

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"golang.org/x/net/websocket"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/musterhq/muster/internal/process/jitter"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// A watch without timeoutSeconds ends after this time plus a jitter of up to the same length, so that clients
// rebalance across the members.
const watchTimeout = 30 * time.Minute

func (h *Handler) watch(w http.ResponseWriter, r *http.Request, t objects.Target) error {
	f, err := negotiate(r, true)
	if err == nil && f.as == asList {
		err = mismatch(f.as, "not a list", t.Kind.GVK) // An event holds one object.
	}
	if err != nil {
		return err
	}
	o, timeout, err := watchOptions(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(reading(r, f), timeout)
	defer cancel()
	stream := &watchStream{handler: h, request: r, target: t, form: f, w: w, control: http.NewResponseController(w)}
	watcher, err := h.objects.Watch(ctx, t, o)
	if err != nil && !apierrors.IsResourceExpired(err) {
		return err
	}
	run := func(ctx context.Context) error {
		if err != nil {
			return stream.fail(err)
		}
		return stream.run(ctx, watcher)
	}
	if isWebSocket(r) {
		stream.overSocket(ctx, run)
		return nil
	}
	if err := stream.begin(); err != nil {
		return err
	}
	return run(ctx)
}

func watchOptions(r *http.Request) (objects.WatchOptions, time.Duration, error) {
	q := r.URL.Query()
	o := objects.WatchOptions{
		LabelSelector: q.Get("labelSelector"), FieldSelector: q.Get("fieldSelector"),
		ResourceVersion:      q.Get("resourceVersion"),
		ResourceVersionMatch: metav1.ResourceVersionMatch(q.Get("resourceVersionMatch")),
	}
	o.SendInitialEvents, o.Bookmarks = boolean(q, "sendInitialEvents"), isSet(q, "allowWatchBookmarks")
	seconds, err := integer(q, "timeoutSeconds")
	if err != nil {
		return o, 0, err
	}
	if _, err := integer(q, "limit"); err != nil {
		return o, 0, err
	}
	if seconds != nil && *seconds > 0 {
		return o, time.Duration(*seconds) * time.Second, nil
	}
	return o, watchTimeout + jitter.Below(watchTimeout), nil
}

// watchStream writes the events of one watch.
type watchStream struct {
	handler *Handler
	request *http.Request
	target  objects.Target
	form    form
	w       http.ResponseWriter
	control *http.ResponseController
	socket  *websocket.Conn // nil unless it is a WebSocket
	columns bool            // already sent
}

func (s *watchStream) begin() error {
	contentType := typeJSON
	if s.form.media == typeProtobuf {
		contentType = typeProtobuf + ";stream=watch"
	}
	s.w.Header().Set("Content-Type", contentType)
	s.w.WriteHeader(http.StatusOK)
	return s.control.Flush()
}

func (s *watchStream) run(ctx context.Context, watcher *objects.Watcher) error {
	for {
		if !watcher.Pending() {
			releaseSeat(s.w)
		}
		events, err := watcher.Next(ctx)
		switch {
		case ctx.Err() != nil:
			return nil // The client disconnected, or the watch timed out.
		case err != nil:
			return s.fail(err)
		}
		err = s.send(ctx, events)
		writerOf(s.w).releaseResponse()
		if apierrors.IsTooManyRequests(err) {
			return s.fail(err)
		}
		if err != nil {
			return err
		}
	}
}

func (s *watchStream) flush() error {
	if s.socket != nil {
		return nil // each message was sent
	}
	return s.control.Flush()
}

// eventBuffers are the buffers for one batch of events.
type eventBuffers struct{ object, frames []byte }

var eventBufferPool = sync.Pool{New: func() any { return new(eventBuffers) }}

// send writes events in as few writes as possible, because each HTTP/2 write waits for the connection's goroutine.
// After a failed write HTTP/2 may still use the bytes, so the buffers are not reused then.
func (s *watchStream) send(ctx context.Context, events []objects.Event) (err error) {
	w, b := writerOf(s.w), eventBufferPool.Get().(*eventBuffers)
	w.retained = len(events) * itemBytes
	largest := 0
	for i := range events {
		largest = max(largest, events[i].Object.Size())
	}
	if err := w.chargeResponse(ctx, largest); err != nil {
		return err
	}
	for i, e := range events {
		if err := w.chargeEncoding(ctx, s.form, e.Object); err != nil {
			return err
		}
		if b.object, err = s.appendObject(b.object[:0], e); err != nil {
			return err
		}
		b.frames = s.appendFrame(b.frames, e.Type, b.object)
		if s.socket != nil || len(b.frames) >= writeSize/2 || i == len(events)-1 {
			if err := s.write(b.frames); err != nil {
				return err
			}
			b.frames = b.frames[:0]
		}
	}
	if cap(b.frames) <= 2*writeSize {
		eventBufferPool.Put(b)
	}
	return s.flush()
}

func (s *watchStream) appendObject(to []byte, e objects.Event) (_ []byte, err error) {
	o := e.Object
	if e.Type == watch.Bookmark {
		if o, err = s.bookmark(e); err != nil {
			return nil, err
		}
	}
	if s.form.as != asTable {
		return s.handler.appendObject(to, s.form, s.target, o)
	}
	table, err := s.handler.newTable(s.form, s.target, o, !s.columns)
	if err != nil {
		return nil, err
	}
	s.columns = true
	encoded, err := json.Marshal(table)
	return append(to, encoded...), err
}

func (s *watchStream) bookmark(e objects.Event) (objects.Stored, error) {
	obj := s.target.Kind.New()
	if e.InitialEnd {
		obj.SetAnnotations(map[string]string{metav1.InitialEventsAnnotationKey: "true"})
	}
	value, err := obj.Marshal()
	if err != nil {
		return objects.Stored{}, fmt.Errorf("encode bookmark: %w", err)
	}
	return objects.Unstored(s.target.Kind, value, e.Revision), nil
}

// fail sends the error as the last event. As in Kubernetes, a watch ends without an error when its CRD changes.
func (s *watchStream) fail(err error) error {
	if errors.Is(err, context.Canceled) || errors.Is(err, objects.ErrDefinitionChanged) {
		return nil
	}
	status := statusOf(s.handler.logger, s.request, err)
	body, err := marshal(s.form, &status, statusGVK)
	if err != nil {
		return err
	}
	if err := s.write(s.appendFrame(nil, watch.Error, body)); err != nil {
		return err
	}
	return s.flush()
}

// appendFrame appends one event: a line of JSON, or a metav1.WatchEvent after its length. A WebSocket message needs
// no length.
func (s *watchStream) appendFrame(to []byte, kind watch.EventType, object []byte) []byte {
	if s.form.media != typeProtobuf {
		return fmt.Appendf(to, "{\"type\":%q,\"object\":%s}\n", kind, object)
	}
	extension := fieldSize(len(object))
	if s.socket == nil {
		to = binary.BigEndian.AppendUint32(to, uint32(fieldSize(len(kind))+fieldSize(extension)))
	}
	to = appendFieldStart(appendStringField(to, 1, string(kind)), 2, extension)
	return append(appendFieldStart(to, 1, len(object)), object...)
}

func (s *watchStream) write(frames []byte) error {
	if s.socket != nil {
		writerOf(s.w).work.Release()
		return s.message(frames)
	}
	_, err := s.w.Write(frames)
	return err
}
