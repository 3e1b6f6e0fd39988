package rpc

import (
	"context"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"

	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

var objectMethods = "/" + apiv1.ObjectService_ServiceDesc.ServiceName + "/"

// FairnessInterceptor acquires the seats and the memory for unary calls on objects. Streaming calls acquire their own.
func (s *Service) FairnessInterceptor(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if !strings.HasPrefix(info.FullMethod, objectMethods) {
		if err := s.awaitReader(ctx); err != nil {
			return nil, asStatus(err)
		}
		return handler(ctx, request)
	}
	seat, err := s.classify(ctx, request).Acquire(ctx, s.width(request))
	if err != nil {
		return nil, asStatus(err)
	}
	release := sync.OnceFunc(seat.Release)
	defer release()
	ctx = fairness.WithSeat(ctx, release)
	if exempt(ctx) {
		return handler(ctx, request)
	}
	charges, err := s.charge(ctx, s.loadOf(ctx, request))
	if err != nil {
		return nil, asStatus(err)
	}
	defer charges.release()
	return handler(ctx, request)
}

// flowRequest presents a request to FlowSchema matching. A transaction is classified by its first operation.
type flowRequest struct {
	service *Service
	request any
}

// Path implements fairness.Attributes. gRPC calls have no path.
func (*flowRequest) Path() string { return "" }

// Request implements fairness.Attributes.
func (a *flowRequest) Request() auth.Request {
	request := a.request
	if r, ok := request.(*apiv1.TransactRequest); ok && len(r.GetOperations()) > 0 {
		request = requestIn(r.GetOperations()[0])
	}
	return a.service.attributes(request)
}

// classify finds a request's FlowSchema and priority level.
func (s *Service) classify(ctx context.Context, request any) fairness.Classification {
	return s.gate.Classify(ctx, &flowRequest{s, request})
}

// callGroup is a set of calls that match the same FlowSchema.
type callGroup struct {
	class fairness.Classification
	calls []*apiv1.Call
}

// groupCalls splits a batch by FlowSchema. Usually there is only one group.
func (s *Service) groupCalls(ctx context.Context, calls []*apiv1.Call) (first callGroup, others []callGroup) {
	first = callGroup{s.classify(ctx, requestOf(calls[0])), calls}
	if len(calls) == 1 || first.class.CoversAllRequests() {
		return first, nil
	}
	first.calls = calls[:1:1]
	for _, c := range calls[1:] {
		class := s.classify(ctx, requestOf(c))
		if first.class.Same(class) {
			first.calls = append(first.calls, c)
			continue
		}
		i := slices.IndexFunc(others, func(o callGroup) bool { return o.class.Same(class) })
		if i < 0 {
			others = append(others, callGroup{class, []*apiv1.Call{c}})
			continue
		}
		others[i].calls = append(others[i].calls, c)
	}
	return first, others
}

// width is how many seats a call takes.
func (s *Service) width(request any) int {
	switch r := request.(type) {
	case *apiv1.ListRequest:
		n := s.count(r.GetType(), r.GetNamespace())
		if limit := int(r.GetLimit()); limit > 0 && r.GetLabelSelector() == "" && r.GetFieldSelector() == "" {
			n = min(n, limit)
		}
		return fairness.ListWidth(n)
	case *apiv1.TransactRequest:
		return fairness.BatchWidth(len(r.GetOperations()))
	}
	return 1
}

func (s *Service) count(typeName, namespace string) int {
	k, err := s.kind(typeName)
	if err != nil {
		return 0
	}
	return s.objects.Count(objects.Target{Kind: k, Namespace: namespace})
}
