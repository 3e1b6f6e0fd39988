// Package edit implements EditService. It translates each call to calls of ObjectService, which authorizes,
// admits, audits and records them as it does for any other client.
package edit

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/internal/process/account"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	editv1 "github.com/musterhq/muster/proto/muster/edit/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// undoAttempts limits the retries of an undo whose objects keep changing.
const undoAttempts = 8

// Service implements EditService.
type Service struct {
	editv1.UnimplementedEditServiceServer

	objects *objects.Service
	api     *rpc.Service
	planner undov1.UndoServiceServer
}

// New returns a Service.
func New(o *objects.Service, api *rpc.Service, planner undov1.UndoServiceServer) *Service {
	return &Service{objects: o, api: api, planner: planner}
}

// prepay charges a call as the largest request, because the size of its objects is known only after they are decoded.
func (s *Service) prepay(ctx context.Context) (prepaid context.Context, release func(), err error) {
	accounts := s.objects.Accounts()
	response, err := accounts.Take(ctx, account.Buffers, 2*maxStoredBytes)
	if err != nil {
		return nil, nil, rpc.Refused(err)
	}
	work, err := accounts.Take(ctx, account.Work, account.MaxWork)
	if err != nil {
		response.Release()
		return nil, nil, rpc.Refused(err)
	}
	return account.Prepaid(ctx), func() {
		work.Release()
		response.Release()
	}, nil
}

// call calls a method of ObjectService through the interceptors for auditing and API Priority and Fairness.
func call[Request, Response any](ctx context.Context, api *rpc.Service, name string,
	method func(context.Context, *Request) (*Response, error), request *Request,
) (*Response, error) {
	info := &grpc.UnaryServerInfo{FullMethod: name}
	out, err := api.AuditInterceptor(ctx, request, info, func(ctx context.Context, _ any) (any, error) {
		return api.FairnessInterceptor(ctx, request, info, func(ctx context.Context, _ any) (any, error) { return method(ctx, request) })
	})
	response, _ := out.(*Response)
	return response, err
}

func (s *Service) transact(ctx context.Context, operations []*apiv1.Operation, dryRun bool) (*apiv1.TransactResponse, error) {
	return call(ctx, s.api, apiv1.ObjectService_Transact_FullMethodName, s.api.Transact, &apiv1.TransactRequest{Operations: operations, DryRun: dryRun})
}

// Undo implements EditService. A plan's preconditions also fail when only an object's status has changed, so
// Undo plans again while the steps remain those of the preview.
func (s *Service) Undo(ctx context.Context, r *editv1.UndoRequest) (*editv1.UndoResponse, error) {
	if r.GetChange() == nil {
		return nil, status.Error(codes.InvalidArgument, "change is required")
	}
	ctx, release, err := s.prepay(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	for attempt := 1; ; attempt++ {
		plan, err := s.planner.Plan(ctx, r.GetChange())
		if err != nil {
			return nil, err
		}
		out := &editv1.UndoResponse{Steps: plan.GetSteps(), Notes: plan.GetNotes(), Remaining: plan.GetRemaining(), Digest: digest(plan)}
		if r.GetConfirm() != "" && r.GetConfirm() != out.GetDigest() {
			return nil, status.Error(codes.Aborted, "nothing was changed: the objects have changed since the preview; review the undo again")
		}
		if len(plan.GetOperations()) == 0 {
			return out, nil
		}
		done, err := s.transact(clientinfo.With(ctx, clientinfo.Info{Undo: true}), plan.GetOperations(), r.GetConfirm() == "")
		if status.Code(err) == codes.Aborted && attempt < undoAttempts {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, text := range slices.Compact(done.GetWarnings()) {
			out.Notes = append(out.Notes, &undov1.Note{Message: text})
		}
		return out, nil
	}
}

// digest identifies what the user sees of a plan. It omits the operations, which contain resourceVersions.
func digest(plan *undov1.PlanResponse) string {
	text := fmt.Appendln(nil, plan.GetId())
	for _, s := range plan.GetSteps() {
		text = fmt.Appendf(text, "%d %q %q %q %q\n", s.GetAction(), s.GetNamespace(), s.GetObject(), s.GetSummary(), s.GetDiff())
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}
