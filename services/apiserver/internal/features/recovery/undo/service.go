// Package undo implements UndoService. It reads the history and the objects as the caller, lets package plan
// decide, and encodes the result as the operations of an ordinary transaction.
package undo

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/security/access"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

const (
	// maxPlans limits concurrent plans, each of which may hold maxReadBytes of decoded objects.
	maxPlans     = 2
	maxSelectors = 1000
)

// History is the change journal. It is called from any goroutine, and authorizes the user in the context.
type History interface {
	ListChanges(context.Context, *historyv1.ListChangesRequest) (*historyv1.ListChangesResponse, error)
}

// Service implements UndoService.
type Service struct {
	undov1.UnimplementedUndoServiceServer

	history History
	objects *objects.Service
	trash   Trash
	secrets Secrets
	slots   *fair.Slots
}

// New returns a Service.
func New(history History, o *objects.Service, trash Trash, secrets Secrets) *Service {
	return &Service{history: history, objects: o, trash: trash, secrets: secrets, slots: fair.NewSlots(1, maxPlans-1)}
}

// Plan implements UndoService.
func (s *Service) Plan(ctx context.Context, r *undov1.PlanRequest) (*undov1.PlanResponse, error) {
	if len(r.GetOnly()) > maxSelectors || len(r.GetExclude()) > maxSelectors {
		return nil, status.Errorf(codes.InvalidArgument, "only and exclude are limited to %d selectors each", maxSelectors)
	}
	if r.GetObject() != nil && (r.GetObject().GetResource() == "" || r.GetObject().GetName() == "") {
		return nil, status.Error(codes.InvalidArgument, "object needs a resource and a name")
	}
	user, _ := access.UserFrom(ctx)
	release, err := s.slots.Acquire(ctx, fair.TenantOf(user.Name))
	if err != nil {
		return nil, status.FromContextError(err).Err()
	}
	defer release()
	c := newCluster(ctx, s)
	change, err := c.find(r)
	if err != nil {
		return nil, err
	}
	if change.Uninstall && !r.GetSecretsOnly() && !plan.CanUndoUninstall(change, c) {
		change = c.combine([]plan.Change{c.requested}, change.ID)
	}
	only := r.GetOnly()
	if len(only) == 0 && r.GetObject() != nil {
		only = []*undov1.Selector{r.GetObject()}
	}
	p, err := plan.New(plan.Request{Change: change, Selected: c.matcher(only, r.GetNamespace()), Excluded: c.matcher(r.GetExclude(), ""),
		Implicit: r.GetId() == 0, Partial: r.GetPartial(), Now: time.Now(), FromTrash: c.fromTrash, Secrets: c, SecretsOnly: r.GetSecretsOnly()}, c)
	if errors.As(err, new(plan.Rejection)) {
		return nil, status.Errorf(codes.FailedPrecondition, "change %d cannot be undone: %v", change.ID, err)
	}
	if err != nil {
		return nil, rpc.Refused(err)
	}
	if !r.GetSecretsOnly() {
		p.Notes = append(p.Notes, c.notes(change)...)
		p.Notes = append(p.Notes, c.scopeNote(change, r)...)
	}
	return encodePlan(s.objects.Kinds(), change, p, r.GetWithManifests())
}

// matcher returns a function that matches any of the selectors, or nil if there are none. Unless namespace is empty,
// the objects of other namespaces do not match.
func (c *cluster) matcher(selectors []*undov1.Selector, namespace string) func(plan.Key) bool {
	if len(selectors) == 0 {
		return nil
	}
	selected := map[[2]string]bool{}
	for _, s := range selectors {
		selected[[2]string{s.GetResource(), s.GetName()}] = true
	}
	return func(key plan.Key) bool {
		if namespace != "" && key.Namespace != "" && key.Namespace != namespace {
			return false
		}
		return selected[[2]string{c.resources[key.Kind], key.Name}] || selected[[2]string{c.resources[key.Kind], ""}]
	}
}
