package rpc

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"

	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

type watchStream = grpc.ServerStreamingServer[apiv1.WatchResponse]

var eventTypes = map[watch.EventType]apiv1.EventType{
	watch.Added:    apiv1.EventType_EVENT_TYPE_ADDED,
	watch.Modified: apiv1.EventType_EVENT_TYPE_MODIFIED,
	watch.Deleted:  apiv1.EventType_EVENT_TYPE_DELETED,
	watch.Bookmark: apiv1.EventType_EVENT_TYPE_BOOKMARK,
}

// Watch streams changes. Changes that became visible together are sent in one message, unless it would be too
// large.
func (s *Service) Watch(r *apiv1.WatchRequest, stream watchStream) error {
	if s.log == nil {
		return s.watch(r, stream)
	}
	e := s.begin(stream.Context(), apiv1.ObjectService_Watch_FullMethodName, r)
	e.Started(http.StatusOK)
	err := s.watch(r, stream)
	code, failure := outcome(err)
	e.Completed(code, failure, nil)
	return err
}

func (s *Service) watch(r *apiv1.WatchRequest, stream watchStream) error {
	k, err := s.kind(r.GetType())
	if err != nil {
		return asStatus(err)
	}
	initial := r.GetSendInitialEvents()
	o := objects.WatchOptions{
		LabelSelector: r.GetLabelSelector(), FieldSelector: r.GetFieldSelector(), ResourceVersion: r.GetResourceVersion(),
		ResourceVersionMatch: metav1.ResourceVersionMatchNotOlderThan, SendInitialEvents: &initial, Bookmarks: true,
		NetworkOnly: r.GetNetworkOnly(),
	}
	if node := r.GetPeersOf(); node != "" {
		if r.GetType() != nodeType {
			return asStatus(apierrors.NewBadRequest("peers_of can be set only for nodes, not " + k.Resource))
		}
		o.Projection = s.peers.of(node, r.GetOmitManagedFields())
	}
	ctx := reading(stream.Context(), r)
	open, selectors, err := s.chargeWatch(ctx, r)
	if err != nil {
		return asStatus(err)
	}
	defer open.Release()
	defer selectors.Release()
	watcher, err := s.startWatch(ctx, r, objects.Target{Kind: k, Namespace: r.GetNamespace()}, o, stream)
	for err == nil {
		err = s.sendNext(ctx, r, watcher, stream)
	}
	return asStatus(err)
}

// chargeWatch charges a watch, which holds no seat, and its selectors.
func (s *Service) chargeWatch(ctx context.Context, r *apiv1.WatchRequest) (open, selectors account.Charge, err error) {
	accounts := s.objects.Accounts()
	if open, err = accounts.Try(ctx, account.Streams, account.StreamBytes); err != nil {
		return open, selectors, err
	}
	size := objects.SelectorBytes(r.GetLabelSelector()) + objects.SelectorBytes(r.GetFieldSelector()) + proto.Size(r)
	if !account.Counts(account.Buffers, size) {
		return open, selectors, nil
	}
	if selectors, err = accounts.Try(ctx, account.Buffers, size); err != nil {
		open.Release()
	}
	return open, selectors, err
}

// seatedSend is how long a client may take to read a batch of initial events before it loses its seat.
const seatedSend = time.Second

// startWatch holds a seat while it starts a watch and sends the initial events.
func (s *Service) startWatch(ctx context.Context, r *apiv1.WatchRequest, t objects.Target, o objects.WatchOptions, stream watchStream) (*objects.Watcher, error) {
	existing := 0
	if r.GetSendInitialEvents() {
		existing = s.objects.CountInitial(t, o.FieldSelector)
	}
	seat, err := s.gate.AcquireWatch(ctx, s.classify(ctx, r), existing)
	if err != nil {
		return nil, err
	}
	release := sync.OnceFunc(seat.Release)
	defer release()
	watcher, err := s.objects.Watch(ctx, t, o)
	for err == nil && watcher.Pending() {
		slow := time.AfterFunc(seatedSend, release)
		err = s.sendNext(ctx, r, watcher, stream)
		slow.Stop()
	}
	return watcher, err
}

// sendNext waits for the next events, and sends them.
func (s *Service) sendNext(ctx context.Context, r *apiv1.WatchRequest, watcher *objects.Watcher, stream watchStream) error {
	events, err := watcher.Next(ctx)
	for err == nil && len(events) > 0 {
		n, size := fitting(events, r)
		var charge account.Charge
		if charge, err = s.chargeResponse(ctx, size); err != nil {
			return err
		}
		err = send(stream, events[:n], r)
		charge.Release()
		events = events[n:]
	}
	return err
}

// fitting returns how many events fit into the next message, which is at least one, and the memory for encoding them.
func fitting(events []objects.Event, r *apiv1.WatchRequest) (n, size int) {
	weight, largest := weightOf(r.GetMetadataOnly()), 0
	for ; n < len(events); n++ {
		next := weight(events[n].Object)
		if n > 0 && size+next > maxEventBytes {
			break
		}
		size += next
		if r.GetMetadataOnly() {
			largest = max(largest, events[n].Object.Size()) // The whole object is unpacked.
		}
	}
	return n, size + largest
}

// message is the memory of one response, which Send copies. The server must have no gRPC stats handler that
// retains messages.
type message struct {
	values  []byte
	objects []anypb.Any
	events  []apiv1.WatchEvent
}

var messages = sync.Pool{New: func() any { return new(message) }}

// send sends events in one message.
func send(stream watchStream, events []objects.Event, r *apiv1.WatchRequest) error {
	m := messages.Get().(*message)
	defer messages.Put(m)
	m.values = m.values[:0]
	if len(m.events) < len(events) {
		m.objects, m.events = make([]anypb.Any, len(events)), make([]apiv1.WatchEvent, len(events))
	}
	typeURL, encode := metadataType, objects.Stored.AppendProtobuf
	if r.GetMetadataOnly() {
		encode = objects.Stored.AppendMetadata
	}
	drop := r.GetOmitManagedFields() && r.GetPeersOf() == "" // The peers' projection has already dropped them.
	response := &apiv1.WatchResponse{Events: make([]*apiv1.WatchEvent, 0, len(events))}
	for i, e := range events {
		m.events[i] = apiv1.WatchEvent{Type: eventTypes[e.Type], ResourceVersion: strconv.FormatUint(e.Revision, 10), InitialEventsEnd: e.InitialEnd}
		if start := len(m.values); e.Type != watch.Bookmark {
			m.values = encode(e.Object, m.values)
			if drop {
				m.values = m.values[:start+len(wire.DropManagedFields(m.values[start:]))]
			}
			if !r.GetMetadataOnly() && typeURL[len(typePrefix):] != e.Object.Type {
				typeURL = typePrefix + e.Object.Type
			}
			m.objects[i] = anypb.Any{TypeUrl: typeURL, Value: m.values[start:]}
			m.events[i].Object = &m.objects[i]
		}
		response.Events = append(response.Events, &m.events[i])
	}
	return stream.Send(response)
}
