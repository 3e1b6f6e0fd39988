package rpc

import (
	"context"
	"net/http"
	"strconv"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/anypb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"

	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/fairness/seats"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

var eventTypes = map[watch.EventType]apiv1.EventType{
	watch.Added:    apiv1.EventType_EVENT_TYPE_ADDED,
	watch.Modified: apiv1.EventType_EVENT_TYPE_MODIFIED,
	watch.Deleted:  apiv1.EventType_EVENT_TYPE_DELETED,
	watch.Bookmark: apiv1.EventType_EVENT_TYPE_BOOKMARK,
}

// Watch streams changes. Changes that became visible together are sent in one message, unless it would be too
// large.
func (s *Service) Watch(r *apiv1.WatchRequest, stream grpc.ServerStreamingServer[apiv1.WatchResponse]) error {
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

func (s *Service) watch(r *apiv1.WatchRequest, stream grpc.ServerStreamingServer[apiv1.WatchResponse]) error {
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
	ctx := reading(stream.Context(), r)
	width := 1
	if initial {
		width = fairness.ListWidth(s.count(r.GetType(), r.GetNamespace()))
	}
	seat, err := s.classify(ctx, r).Acquire(ctx, width)
	if err != nil {
		return asStatus(err)
	}
	defer seat.Release()
	watcher, err := s.objects.Watch(ctx, objects.Target{Kind: k, Namespace: r.GetNamespace()}, o)
	if err != nil {
		return asStatus(err)
	}
	return asStatus(s.send(ctx, r, watcher, stream, &seat))
}

// send holds the seat while it sends the initial events, but not while it waits for changes.
func (s *Service) send(ctx context.Context, r *apiv1.WatchRequest, watcher *objects.Watcher, stream grpc.ServerStreamingServer[apiv1.WatchResponse], seat *seats.Seat) error {
	for {
		if !watcher.Pending() {
			seat.Release()
		}
		events, err := watcher.Next(ctx)
		if err != nil {
			return err
		}
		for len(events) > 0 {
			if events, err = sendSome(stream, events, r); err != nil {
				return err
			}
		}
	}
}

// message is the memory of one response, which Send copies. The server must have no gRPC stats handler that
// retains messages.
type message struct {
	values  []byte
	objects []anypb.Any
	events  []apiv1.WatchEvent
}

var messages = sync.Pool{New: func() any { return new(message) }}

// sendSome sends a message with as many of the first events as fit, and returns the remaining events.
func sendSome(stream grpc.ServerStreamingServer[apiv1.WatchResponse], events []objects.Event, r *apiv1.WatchRequest) ([]objects.Event, error) {
	m := messages.Get().(*message)
	defer messages.Put(m)
	if m.values = m.values[:0]; len(m.events) < len(events) {
		m.objects, m.events = make([]anypb.Any, len(events)), make([]apiv1.WatchEvent, len(events))
	}
	typeURL, encode := metadataType, objects.Stored.AppendProtobuf
	if r.GetMetadataOnly() {
		encode = objects.Stored.AppendMetadata
	}
	response := &apiv1.WatchResponse{Events: make([]*apiv1.WatchEvent, 0, len(events))}
	for i, e := range events {
		m.events[i] = apiv1.WatchEvent{Type: eventTypes[e.Type], ResourceVersion: strconv.FormatUint(e.Revision, 10), InitialEventsEnd: e.InitialEnd}
		if start := len(m.values); e.Type != watch.Bookmark {
			if m.values = encode(e.Object, m.values); r.GetOmitManagedFields() {
				m.values = m.values[:start+len(wire.DropManagedFields(m.values[start:]))]
			}
			if !r.GetMetadataOnly() && typeURL[len(typePrefix):] != e.Object.Type {
				typeURL = typePrefix + e.Object.Type
			}
			m.objects[i] = anypb.Any{TypeUrl: typeURL, Value: m.values[start:]}
			m.events[i].Object = &m.objects[i]
		}
		if i > 0 && len(m.values)+(i+1)*objectOverhead > maxEventBytes {
			break
		}
		response.Events = append(response.Events, &m.events[i])
	}
	return events[len(response.Events):], stream.Send(response)
}
