package restore

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/features/undo/plan"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// returnToOwners gives the restored objects their owner references, with the new UIDs, and their field managers.
// Otherwise an operator would reject its Secrets and PVCs, and the next server-side apply would conflict with the
// restore. It also completes the objects of an interrupted call.
func (n *namespace) returnToOwners(ctx context.Context, steps []plan.Step) error {
	byUID := map[types.UID]*plan.Object{}
	steps = slices.DeleteFunc(steps, func(s plan.Step) bool { return s.Was == nil })
	for _, s := range steps {
		byUID[s.Was.GetUID()] = s.Was
	}
	for _, s := range steps {
		m, managers := s.Was, s.Managers()
		live := n.live(ctx, m)
		if live == nil || !slices.ContainsFunc(live.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool { return e.Manager == manager }) {
			continue
		}
		var owners []metav1.OwnerReference
		for _, ref := range m.GetOwnerReferences() {
			if owner := n.live(ctx, byUID[ref.UID]); owner != nil {
				ref.UID, ref.Name = owner.GetUID(), owner.GetName()
				owners = append(owners, ref)
			}
		}
		var changes []objects.Change
		if len(owners) > 0 && len(live.GetOwnerReferences()) == 0 {
			changes = append(changes, n.patch(live, fields{"ownerReferences": owners}, nil))
		}
		if len(managers) > 0 { // This is a separate patch, because a write takes over the fields that it changes.
			changes = append(changes, n.patch(live, fields{"managedFields": managers}, nil))
		}
		if len(changes) == 0 {
			continue
		}
		for i := range changes {
			changes[i].Target.Kind, _ = n.objects.Kinds().ByKind(m.GroupVersionKind()) // It may be a custom resource.
		}
		if _, err := n.objects.Transact(ctx, changes, false); err != nil {
			if err := n.send(&report{Subject: subject(plan.KeyOf(m)), State: failed, Message: "its owners were not restored: " + oneLine(err)}); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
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
