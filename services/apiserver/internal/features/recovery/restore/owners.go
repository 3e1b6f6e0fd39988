package restore

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// returnToOwners gives the restored objects their owner references, with the new UIDs, and their field managers.
// Otherwise an operator would reject its Secrets and PVCs, and the next server-side apply would conflict with the
// restore. It also completes the objects of an interrupted call.
func (n *namespace) returnToOwners(ctx context.Context, steps []plan.Step) error {
	steps = slices.DeleteFunc(steps, func(s plan.Step) bool { return s.Was == nil })
	byUID := map[types.UID]*plan.Object{}
	for _, s := range steps {
		byUID[s.Was.GetUID()] = s.Was
	}
	for _, s := range steps {
		changes := n.ownerChanges(ctx, s, byUID)
		if len(changes) == 0 {
			continue
		}
		_, err := n.objects.Transact(ctx, changes, false)
		if err == nil {
			continue
		}
		out := &report{Subject: subject(plan.KeyOf(s.Was)), State: failed, Message: "its owners were not restored: " + oneLine(err)}
		if err := n.send(out); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// ownerChanges returns the patches for the object of a step, unless no restore has written that object. byUID has the
// saved objects.
func (n *namespace) ownerChanges(ctx context.Context, s plan.Step, byUID map[types.UID]*plan.Object) []objects.Change {
	live := n.live(ctx, s.Was)
	byRestore := func(e metav1.ManagedFieldsEntry) bool { return e.Manager == manager }
	if live == nil || !slices.ContainsFunc(live.GetManagedFields(), byRestore) {
		return nil
	}
	var owners []metav1.OwnerReference
	for _, ref := range s.Was.GetOwnerReferences() {
		if owner := n.live(ctx, byUID[ref.UID]); owner != nil {
			ref.UID = owner.GetUID()
			ref.Name = owner.GetName()
			owners = append(owners, ref)
		}
	}
	var changes []objects.Change
	if len(owners) > 0 && len(live.GetOwnerReferences()) == 0 {
		changes = append(changes, n.patch(live, fields{"ownerReferences": owners}, nil))
	}
	// This is a separate patch, because a write takes over the fields that it changes.
	if managers := s.Managers(); len(managers) > 0 {
		changes = append(changes, n.patch(live, fields{"managedFields": managers}, nil))
	}
	for i := range changes {
		changes[i].Target.Kind, _ = n.objects.Kinds().ByKind(s.Was.GroupVersionKind()) // It may be a custom resource.
	}
	return changes
}

// live returns the object that has a manifest's name, or nil if there is none or it is being deleted.
func (n *namespace) live(ctx context.Context, m *plan.Object) registry.Object {
	if m == nil {
		return nil
	}
	kind, ok := n.objects.Kinds().ByKind(m.GroupVersionKind())
	if !ok {
		return nil
	}
	stored, err := n.objects.Get(ctx, objects.Target{Kind: kind, Namespace: m.GetNamespace(), Name: m.GetName()}, "")
	if err != nil {
		return nil
	}
	obj, err := stored.Decode()
	if err != nil || obj.GetDeletionTimestamp() != nil {
		return nil
	}
	return obj
}
