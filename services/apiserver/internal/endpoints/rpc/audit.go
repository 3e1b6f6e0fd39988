package rpc

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/clientinfo"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// SetAuditLog sets the audit log. It must be called before the service serves.
func (s *Service) SetAuditLog(log *audit.Log) { s.log = log }

// AuditInterceptor records unary calls on objects. Streaming calls record themselves.
func (s *Service) AuditInterceptor(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if s.log == nil || !strings.HasPrefix(info.FullMethod, objectMethods) {
		return handler(ctx, request)
	}
	var entries []*audit.Entry
	for _, asked := range requestsIn(request) {
		entries = append(entries, s.begin(ctx, info.FullMethod, asked))
	}
	response, err := handler(ctx, request)
	code, failure := outcome(err)
	var answer *anypb.Any
	if r, ok := response.(interface{ GetObject() *anypb.Any }); ok && err == nil {
		answer = r.GetObject()
	}
	for _, e := range entries {
		s.complete(e, code, failure, answer)
	}
	return response, err
}

// exchanged wraps an answer function so that it also records the calls in the audit log.
func (s *Service) exchanged(ctx context.Context, calls []*apiv1.Call, answer func(...*apiv1.Answer)) func(...*apiv1.Answer) {
	entries := make(map[uint64]*audit.Entry, len(calls))
	for _, c := range calls {
		entries[c.GetId()] = s.begin(ctx, apiv1.ObjectService_Exchange_FullMethodName, requestOf(c))
	}
	return func(answers ...*apiv1.Answer) {
		for _, a := range answers {
			code, failure := http.StatusOK, (*metav1.Status)(nil)
			if f := a.GetFailure(); f != nil {
				code, failure = failureOf(f.GetMessage(), f.GetDetails())
			}
			s.complete(entries[a.GetId()], code, failure, a.GetObject())
		}
		answer(answers...)
	}
}

// requestsIn returns the requests in a message: those of a transaction, or the message itself.
func requestsIn(request any) []any {
	r, ok := request.(*apiv1.TransactRequest)
	if !ok {
		return []any{request}
	}
	out := make([]any, 0, len(r.GetOperations()))
	for _, op := range r.GetOperations() {
		out = append(out, requestIn(op))
	}
	return out
}

// requestOf returns the request in a call.
func requestOf(c *apiv1.Call) any {
	if op := c.GetOperation(); op != nil {
		return requestIn(op)
	}
	return c.GetGet()
}

func requestIn(op *apiv1.Operation) any {
	switch r := op.GetRequest().(type) {
	case *apiv1.Operation_Create:
		return r.Create
	case *apiv1.Operation_Update:
		return r.Update
	case *apiv1.Operation_UpdateStatus:
		return r.UpdateStatus
	case *apiv1.Operation_Patch:
		return r.Patch
	case *apiv1.Operation_Delete:
		return r.Delete
	}
	return nil
}

// begin records that the request was received.
func (s *Service) begin(ctx context.Context, method string, request any) *audit.Entry {
	call := audit.Call{Request: s.attributes(request), URI: method}
	if k, ok := s.objects.Kinds().ByStoreResource(call.Resource.String()); ok {
		call.Version = k.GVK.Version
	}
	e := s.log.BeginRPC(ctx, call)
	// No policy logs the kept values that an undo restores.
	if e.WantsRequest() && (call.Resource.String() != "secrets" || !clientinfo.From(ctx).Undo) {
		switch r := request.(type) {
		case *apiv1.PatchRequest:
			e.Request(r.GetPatch())
		case interface{ GetObject() *anypb.Any }:
			e.Request(s.asJSON(r.GetObject()))
		}
	}
	return e
}

// attributes returns a request's authorization attributes.
func (s *Service) attributes(request any) auth.Request {
	var out auth.Request
	var kind *registry.Kind
	switch r := request.(type) {
	case *apiv1.GetRequest:
		out.Verb, out.Subresource = "get", r.GetSubresource()
	case *apiv1.ListRequest:
		out.Verb, out.Namespace = "list", r.GetNamespace()
		kind, _ = s.kind(r.GetType())
	case *apiv1.WatchRequest:
		out.Verb, out.Namespace = "watch", r.GetNamespace()
		kind, _ = s.kind(r.GetType())
	case *apiv1.DeleteCollectionRequest:
		out.Verb, out.Namespace = "deletecollection", r.GetNamespace()
		kind, _ = s.kind(r.GetType())
	case *apiv1.CreateRequest:
		out.Verb, out.Subresource = "create", r.GetSubresource()
	case *apiv1.UpdateRequest:
		out.Verb, out.Subresource = "update", r.GetSubresource()
	case *apiv1.UpdateStatusRequest:
		out.Verb, out.Subresource = "update", statusSubresource
	case *apiv1.PatchRequest:
		out.Verb, out.Subresource = "patch", r.GetSubresource()
	case *apiv1.DeleteRequest:
		out.Verb = "delete"
	}
	if r, ok := request.(interface{ GetKey() *apiv1.ObjectKey }); ok && r.GetKey() != nil {
		kind, _ = s.kind(r.GetKey().GetType())
		out.Namespace, out.Name = r.GetKey().GetNamespace(), r.GetKey().GetName()
	} else if r, ok := request.(interface{ GetObject() *anypb.Any }); ok && r.GetObject() != nil {
		kind, _ = s.kind(strings.TrimPrefix(r.GetObject().GetTypeUrl(), typePrefix))
		out.Namespace, out.Name = named(r.GetObject().GetValue())
	}
	if kind != nil {
		out.Resource = kind.GroupResource()
	} else if gvk, ok := sdk.CustomKind(typeIn(request)); ok { // which the same transaction defines
		plural, _ := meta.UnsafeGuessKindToResource(gvk)
		out.Resource = plural.GroupResource()
	}
	return out
}

// complete records the outcome of the request.
func (s *Service) complete(e *audit.Entry, code int, failure *metav1.Status, answer *anypb.Any) {
	var object []byte
	if e.WantsResponse() && failure == nil {
		object = s.asJSON(answer)
	}
	e.Completed(code, failure, object)
}

// asJSON returns an object in JSON, or nil if its kind is not served.
func (s *Service) asJSON(raw *anypb.Any) []byte {
	k, err := s.kind(strings.TrimPrefix(raw.GetTypeUrl(), typePrefix))
	if err != nil {
		return nil
	}
	obj := k.New()
	if codec.CheckProtobuf(raw.GetValue(), obj) != nil || obj.Unmarshal(raw.GetValue()) != nil {
		return nil
	}
	obj.GetObjectKind().SetGroupVersionKind(k.GVK)
	out, err := json.Marshal(obj)
	if err != nil {
		return nil
	}
	return out
}

// outcome returns the HTTP code and the Status that REST would return for an error.
func outcome(err error) (int, *metav1.Status) {
	if err == nil {
		return http.StatusOK, nil
	}
	p := status.Convert(err).Proto()
	return failureOf(p.GetMessage(), p.GetDetails())
}

func failureOf(message string, details []*anypb.Any) (int, *metav1.Status) {
	for _, d := range details {
		var s metav1.Status
		if d.GetTypeUrl() == statusType && s.Unmarshal(d.GetValue()) == nil && s.Code != 0 {
			return int(s.Code), &s
		}
	}
	return http.StatusInternalServerError, &metav1.Status{Status: metav1.StatusFailure, Message: message}
}
