// Package undo implements UndoService. It reads the history and the objects as the caller, lets package plan
// decide, and encodes the result as the operations of an ordinary transaction.
package undo

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/security/access"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/undo/plan"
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
	slots   *fair.Slots
}

// New returns a Service.
func New(history History, o *objects.Service) *Service {
	return &Service{history: history, objects: o, slots: fair.NewSlots(1, maxPlans-1)}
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
	only := r.GetOnly()
	if len(only) == 0 && r.GetObject() != nil {
		only = []*undov1.Selector{r.GetObject()}
	}
	p, err := plan.New(plan.Request{Change: change, Selected: c.matcher(only), Excluded: c.matcher(r.GetExclude()), Partial: r.GetPartial(), Now: time.Now()}, c)
	if errors.As(err, new(plan.Rejection)) {
		return nil, status.Errorf(codes.FailedPrecondition, "change %d cannot be undone: %v", change.ID, err)
	}
	if err != nil {
		return nil, rpc.Refused(err)
	}
	p.Notes = append(p.Notes, c.notes(change)...)
	return encodePlan(s.objects.Kinds(), change, p, r.GetWithManifests())
}

// find returns the change that a request identifies.
func (c *cluster) find(r *undov1.PlanRequest) (change plan.Change, err error) {
	if c.id = r.GetId(); c.id == 0 {
		if c.id, err = c.latest(r); err != nil {
			return change, err
		}
	}
	for part, err := range c.changes(&historyv1.ListChangesRequest{Namespace: r.GetNamespace(), Id: c.id, IncludeControllers: true}) {
		if err != nil {
			return change, err
		}
		part.Objects = append(change.Objects, part.Objects...)
		change = part
	}
	if change.ID == 0 {
		return change, status.Errorf(codes.NotFound, "change %d is not in the history that you may read: check the ID and the namespace with `muster history`", c.id)
	}
	slices.Reverse(change.Objects)
	return change, nil
}

// latest returns the ID of the object's latest change, or of the caller's.
func (c *cluster) latest(r *undov1.PlanRequest) (id uint64, err error) {
	written := []historyv1.Action{historyv1.Action_ACTION_CREATE, historyv1.Action_ACTION_UPDATE, historyv1.Action_ACTION_DELETE}
	queries := []*historyv1.ListChangesRequest{{Actions: written}}
	if r.GetObject() == nil {
		user, _ := access.UserFrom(c.ctx)
		queries[0].User = user.Name
	} else {
		queries = append(queries, &historyv1.ListChangesRequest{Actions: written[2:], IncludeControllers: true})
	}
	// A user who repeats the command that restored a Namespace or CRD must not delete it again.
	if resource := r.GetObject().GetResource(); resource == "namespaces" || resource == crdResource {
		queries[0].Actions = written[1:]
	}
	ambiguous := false
	isUpdate := func(d plan.Delta) bool { return d.Before != nil && d.After != nil }
	for _, q := range queries {
		q.Namespace, q.Resource, q.Name, q.Limit = r.GetNamespace(), r.GetObject().GetResource(), r.GetObject().GetName(), 1
		for change, err := range c.changes(q) {
			if err != nil {
				return 0, err
			}
			// Removing a finalizer is part of the deletion.
			if len(change.Objects) == 0 || !change.Objects[0].Terminating() {
				if change.ID > id {
					// Without a user, an update cannot be distinguished from a controller's reaction to it.
					id, ambiguous = change.ID, change.User == "" && slices.ContainsFunc(change.Objects, isUpdate)
				}
				break
			}
		}
	}
	if ambiguous {
		return 0, status.Error(codes.FailedPrecondition, "the latest change was recorded without its user, below feature level 3, and may be a controller's: find the change with `muster history`, and specify its ID")
	}
	if id == 0 {
		return 0, status.Error(codes.NotFound, "the history has no such change: find the change with `muster history`, and specify its ID")
	}
	return id, nil
}

// matcher returns a function that matches any of the selectors, or nil if there are none.
func (c *cluster) matcher(selectors []*undov1.Selector) func(plan.Key) bool {
	if len(selectors) == 0 {
		return nil
	}
	selected := map[[2]string]bool{}
	for _, s := range selectors {
		selected[[2]string{s.GetResource(), s.GetName()}] = true
	}
	return func(key plan.Key) bool {
		return selected[[2]string{c.resources[key.Kind], key.Name}] || selected[[2]string{c.resources[key.Kind], ""}]
	}
}
