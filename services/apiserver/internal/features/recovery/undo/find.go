package undo

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/security/access"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

// commandTime is how long before and after a change the other changes of its command are searched.
const commandTime = time.Hour

// find returns the command that a request identifies, as one change with the requested ID.
func (c *cluster) find(r *undov1.PlanRequest) (_ plan.Change, err error) {
	id := r.GetId()
	if id == 0 {
		if id, err = c.latest(r); err != nil {
			return plan.Change{}, err
		}
	}
	parts, err := c.collect(&historyv1.ListChangesRequest{Namespace: r.GetNamespace(), Id: id})
	if err != nil {
		return plan.Change{}, err
	}
	if len(parts) == 0 {
		return plan.Change{}, status.Errorf(codes.NotFound,
			"change %d is not in the history that you may read: check the ID and the namespace with `muster history`", id)
	}
	c.requested = parts[0]
	if c.requested.Command != "" {
		if parts, err = c.commandOf(c.requested, r); err != nil {
			return plan.Change{}, err
		}
		return c.combine(parts, id), nil
	}
	uninstall, err := c.uninstallOf(c.requested)
	if len(uninstall) == 0 || err != nil {
		return c.combine(parts, id), err
	}
	change := c.combine(uninstall, id)
	change.Uninstall = true
	return change, nil
}

// combine makes changes the command to undo, and returns them as one change with an ID.
func (c *cluster) combine(parts []plan.Change, id uint64) plan.Change {
	c.id = parts[0].ID
	c.parts.Clear()
	c.valuesChanged = map[types.UID]uint64{}
	for _, part := range slices.Backward(parts) {
		c.parts.Insert(part.ID)
		for _, d := range part.Objects {
			if d.SecretChanged {
				c.valuesChanged[d.Before.GetUID()] = part.ID
			}
		}
	}
	change := plan.Combine(parts)
	change.ID = id
	return change
}

// commandOf returns all changes of a change's command. It falls back to one namespace if the caller may read no more, and
// to the requested object if the command is too large.
func (c *cluster) commandOf(change plan.Change, r *undov1.PlanRequest) ([]plan.Change, error) {
	unread := c.unread
	q := &historyv1.ListChangesRequest{User: change.User, Command: change.Command,
		Since: timestamppb.New(change.Time.Add(-commandTime)), Until: timestamppb.New(change.Time.Add(commandTime))}
	parts, err := c.collect(q)
	if status.Code(err) == codes.PermissionDenied {
		q.Namespace, c.confined = r.GetNamespace(), true
		parts, err = c.collect(q)
	}
	if object := r.GetObject(); c.unread < 0 && object != nil {
		q.Namespace, q.Resource, q.Name, q.PageToken = r.GetNamespace(), object.GetResource(), object.GetName(), ""
		c.unread, c.truncated = unread, true
		parts, err = c.collect(q)
	}
	// The query also matches an impersonator.
	parts = slices.DeleteFunc(parts, func(part plan.Change) bool { return part.User != change.User })
	if len(parts) == 0 { // It has just expired.
		parts = append(parts, change)
	}
	return parts, err
}

// collect returns the complete changes that match. Changes and their objects are ordered oldest first.
func (c *cluster) collect(q *historyv1.ListChangesRequest) (all []plan.Change, err error) {
	q.IncludeControllers = true
	for part, err := range c.changes(q) {
		if err != nil {
			return nil, err
		}
		if last := len(all) - 1; last >= 0 && all[last].ID == part.ID {
			all[last].Objects = append(all[last].Objects, part.Objects...)
		} else {
			all = append(all, part)
		}
	}
	slices.Reverse(all)
	for _, change := range all {
		slices.Reverse(change.Objects)
	}
	return all, nil
}

// latest returns the ID of the object's latest change, or of the caller's.
func (c *cluster) latest(r *undov1.PlanRequest) (uint64, error) {
	change, err := c.newest(r.GetNamespace(), r.GetObject())
	if err == nil && change.SteersRollout() { // The caller means the release that was steered, even if another user started it.
		key := change.Objects[0].Key()
		change, err = c.newest(r.GetNamespace(), &undov1.Selector{Resource: c.resources[key.Kind], Name: key.Name})
	}
	isUpdate := func(d plan.Delta) bool { return d.Before != nil && d.After != nil }
	switch {
	case err != nil:
		return 0, err
	case change.ID == 0:
		return 0, status.Error(codes.NotFound, "the history has no such change: find the change with `muster history`, and specify its ID")
	case change.User == "" && !change.ExchangesVolumes() && slices.ContainsFunc(change.Objects, isUpdate):
		return 0, status.Error(codes.FailedPrecondition, "the latest change was recorded without its user, "+
			"and may be a controller's: find the change with `muster history`, and specify its ID")
	case change.IsUndo():
		return 0, status.Errorf(codes.FailedPrecondition, "the latest change, %d, is itself an undo: to undo an earlier change, "+
			"find its ID with `muster history`. To revert the undo, run `muster undo %[1]d`", change.ID)
	}
	return change.ID, nil
}

// newest returns the object's latest change, or the caller's if object is nil. The ID is 0 if there is none.
func (c *cluster) newest(namespace string, object *undov1.Selector) (found plan.Change, err error) {
	written := []historyv1.Action{historyv1.Action_ACTION_CREATE, historyv1.Action_ACTION_UPDATE, historyv1.Action_ACTION_DELETE}
	queries := []*historyv1.ListChangesRequest{{Actions: written}}
	if object == nil {
		user, _ := access.UserFrom(c.ctx)
		queries[0].User = user.Name
	} else {
		queries = append(queries, &historyv1.ListChangesRequest{Actions: written[2:], IncludeControllers: true})
	}
	// A user who repeats the command that restored a Namespace or CRD must not delete it again.
	if resource := object.GetResource(); resource == "namespaces" || resource == crdResource {
		queries[0].Actions = written[1:]
	}
	for _, q := range queries {
		q.Namespace, q.Resource, q.Name, q.Limit = namespace, object.GetResource(), object.GetName(), 1
		for change, err := range c.changes(q) {
			if err != nil {
				return found, err
			}
			// Removing a finalizer is part of the deletion.
			if (len(change.Objects) > 0 && change.Objects[0].Terminating()) || (object != nil && change.SteersRollout()) {
				continue
			}
			if change.ID > found.ID {
				found = change
			}
			break
		}
	}
	return found, nil
}

// scopeNote says that a command has more changes than the one that the user may have in mind.
func (c *cluster) scopeNote(change plan.Change, r *undov1.PlanRequest) []plan.Note {
	if c.truncated {
		return []plan.Note{{Message: "The command is too large to read, so its changes of other objects are not considered."}}
	}
	objects := map[plan.Key]bool{}
	for _, d := range change.Objects {
		// A deleted namespace returns with its contents.
		if !d.Deletes() || r.GetObject().GetResource() != "namespaces" || d.Key().Namespace != r.GetObject().GetName() {
			objects[d.Key()] = true
		}
	}
	if len(c.parts) == 1 || len(objects) <= 1 || len(r.GetOnly())+len(r.GetExclude()) > 0 {
		return nil
	}
	if r.GetObject() != nil {
		return []plan.Note{{Message: fmt.Sprintf("The same command changed %d objects. To undo all of it, run `muster undo %d`.", len(objects), change.ID)}}
	}
	if c.confined {
		return []plan.Note{{Message: fmt.Sprintf("One command changed %d objects in this namespace, and the undo covers them. "+
			"Its changes in other namespaces remain.", len(objects))}}
	}
	return []plan.Note{{Message: fmt.Sprintf("One command changed %d objects, and the undo covers the whole command.", len(objects))}}
}
