package objects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Delete removes an object, or marks it for deletion if it terminates gracefully or has finalizers.
func (s *Service) Delete(ctx context.Context, t Target, o metav1.DeleteOptions) (Outcome, error) {
	st, err := s.deleteStep(ctx, t, o)
	if err != nil {
		return Outcome{}, err
	}
	outcomes, err := s.committer.commit(ctx, len(o.DryRun) > 0, st)
	if err != nil {
		return Outcome{}, err
	}
	out := outcomes[0]
	if converts(ctx, t.Kind) && !out.Gone {
		if obj, err := convertOne(ctx, out.Object); err == nil { // The deletion succeeded even if conversion fails.
			out.Object = obj
		}
	}
	out.Object = out.Object.metadataFallback()
	return out, nil
}

// MarkAndDelete is Delete, but watchers see the deletionTimestamp of a pod even if it has no grace period, as in Kubernetes.
// That takes a second write. If the second write fails, the pod stays terminating until the client, its node or the pod
// garbage collector deletes it.
func (s *Service) MarkAndDelete(ctx context.Context, t Target, o metav1.DeleteOptions) (Outcome, error) {
	t.markOnly = t.Kind.GracePeriod != nil && len(o.DryRun) == 0
	out, err := s.Delete(ctx, t, o)
	if err != nil || out.Gone || !t.markOnly {
		return out, err
	}
	marked, err := out.Object.Decode()
	if err != nil || !deletable(t.Kind, marked) {
		return out, err
	}
	time.Sleep(s.deletionPause)
	removed, err := s.committer.commit(ctx, false, func(p *plan) (Outcome, error) {
		was, obj, err := p.load(ctx, t)
		if err != nil {
			return Outcome{}, err
		}
		if obj.GetUID() != marked.GetUID() {
			return Outcome{}, notFound(t)
		}
		return p.planRemove(t, was, obj, was.Value)
	})
	if err == nil {
		return removed[0], nil
	}
	out.Gone = apierrors.IsNotFound(err)
	if out.Gone { // Another client was faster.
		return out, nil
	}
	return Outcome{}, err
}

func (s *Service) deleteStep(ctx context.Context, t Target, o metav1.DeleteOptions) (step, error) {
	if err := s.authorize(ctx, "delete", t, nil); err != nil {
		return nil, err
	}
	return s.deleteAllowed(ctx, t, o)
}

// deleteAllowed is deleteStep for a caller that is already authorized to delete the object or its collection.
func (s *Service) deleteAllowed(ctx context.Context, t Target, o metav1.DeleteOptions) (step, error) {
	if err := validateDelete(o); err != nil {
		return nil, err
	}
	if why := protectedReason(t); why != "" {
		return nil, apierrors.NewForbidden(t.Kind.GroupResource(), t.Name, errors.New(why))
	}
	if o.GracePeriodSeconds != nil && *o.GracePeriodSeconds < 0 {
		o.GracePeriodSeconds = new(int64(1)) // as in Kubernetes
	}
	ctx = withMemory(ctx)
	now, seen := s.now(), t.Kind
	t = t.stored()
	return seenAs(ctx, seen, func(p *plan) (Outcome, error) {
		t := t.inStoredVersion(p)
		was, obj, err := p.load(ctx, t)
		if err != nil {
			return Outcome{}, err
		}
		if err := s.authorizeChange(ctx, "delete", t, obj, nil); err != nil {
			return Outcome{}, err
		}
		if err := preconditions(t, obj, o.Preconditions); err != nil {
			return Outcome{}, err
		}
		if err := p.requireUnclaimed(t); err != nil {
			return Outcome{}, err
		}
		if !p.isCRDCleanup(ctx, t) {
			if err := s.admitOperation(ctx, p, admission.Delete, t, nil, obj, withType(o)); err != nil {
				return Outcome{}, err
			}
		}
		if err := guardData(ctx, p, t, nil, obj, &o); err != nil {
			return Outcome{}, err
		}
		out, err := p.end(ctx, t, was, obj, o, now)
		if t.keepVersion && t.Kind.GVK != seen.GVK {
			out.Object.wanted = seen
		}
		return out, err
	}), nil
}

// isCRDCleanup reports whether the controller manager is deleting a custom resource of a terminating CRD.
// Kubernetes does that without admission, so that the webhook of a removed operator cannot block it.
func (p *plan) isCRDCleanup(ctx context.Context, t Target) bool {
	user, _ := access.UserFrom(ctx)
	if t.Kind.DefinedBy == "" || user.Role() != accessv1.Role_ROLE_CONTROLLER_MANAGER || user.Controller != "" {
		return false
	}
	e, ok := p.Get(state.Key{Resource: definitions.String(), Name: t.Kind.DefinedBy})
	if !ok {
		return false
	}
	meta, err := decodeMeta(e.Value())
	if err != nil || meta.DeletionTimestamp == nil {
		return false
	}
	p.Check(e)
	return true
}

func withType(o metav1.DeleteOptions) *metav1.DeleteOptions {
	o.APIVersion, o.Kind = "meta.k8s.io/v1", "DeleteOptions"
	return &o
}

// end plans the removal of an object, or marks it for deletion.
func (p *plan) end(ctx context.Context, t Target, was Stored, obj registry.Object, o metav1.DeleteOptions, now time.Time) (Outcome, error) {
	propagate(t.Kind, obj, o)
	t.markOnly = t.markOnly && obj.GetDeletionTimestamp() == nil
	if !markDeleted(t.Kind, obj, o.GracePeriodSeconds, now) || t.markOnly {
		return p.store(ctx, t, was, nil, obj)
	}
	if t.Kind.GracePeriod == nil { // Only a graceful deletion shows in the returned object.
		return p.planRemove(t, was, obj, was.Value)
	}
	value, err := encode(t.Kind, obj)
	if err != nil {
		return Outcome{}, err
	}
	return p.planRemove(t, was, obj, value)
}

// protectedReason returns why the target must not be deleted, or "".
func protectedReason(t Target) string {
	if t.Kind.Undeletable == nil {
		return ""
	}
	return t.Kind.Undeletable(t.Name)
}

func validateDelete(o metav1.DeleteOptions) error {
	if errs := validation.ValidateDeleteOptions(&o); len(errs) > 0 {
		return apierrors.NewInvalid(metav1.SchemeGroupVersion.WithKind("DeleteOptions").GroupKind(), "", errs)
	}
	return nil
}

func preconditions(t Target, obj registry.Object, pre *metav1.Preconditions) error {
	if pre == nil {
		return nil
	}
	if pre.UID != nil && *pre.UID != obj.GetUID() {
		return mismatch(t, "UID", string(*pre.UID), string(obj.GetUID()), "deleted and then recreated")
	}
	if pre.ResourceVersion != nil && *pre.ResourceVersion != obj.GetResourceVersion() {
		return mismatch(t, "ResourceVersion", *pre.ResourceVersion, obj.GetResourceVersion(), "modified")
	}
	return nil
}

// mismatch returns the error for a failed deletion precondition. Kubernetes names the kind here, not the
// resource.
func mismatch(t Target, what, asked, is, means string) error {
	named := schema.GroupResource{Group: t.Kind.GVK.Group, Resource: t.Kind.GVK.Kind}
	return apierrors.NewConflict(named, t.Name, fmt.Errorf("the %[1]s in the precondition (%[2]s) does not match the %[1]s in record (%[3]s). "+
		"The object might have been %[4]s", what, asked, is, means))
}

// propagate records the propagation policy as a finalizer, which the garbage collector reads.
func propagate(k *registry.Kind, obj registry.Object, o metav1.DeleteOptions) {
	policy := k.DefaultPropagation
	switch {
	case o.PropagationPolicy != nil && *o.PropagationPolicy != "":
		policy = *o.PropagationPolicy
	case o.OrphanDependents != nil && *o.OrphanDependents:
		policy = metav1.DeletePropagationOrphan
	case o.OrphanDependents != nil:
		policy = metav1.DeletePropagationBackground
	case slices.Contains(obj.GetFinalizers(), metav1.FinalizerOrphanDependents),
		slices.Contains(obj.GetFinalizers(), metav1.FinalizerDeleteDependents):
		return // An earlier deletion decided.
	}
	removeFinalizer(obj, metav1.FinalizerOrphanDependents)
	removeFinalizer(obj, metav1.FinalizerDeleteDependents)
	switch policy {
	case metav1.DeletePropagationOrphan:
		addFinalizer(obj, metav1.FinalizerOrphanDependents)
	case metav1.DeletePropagationForeground:
		addFinalizer(obj, metav1.FinalizerDeleteDependents)
	}
}

// markDeleted sets the deletion timestamp and grace period, and reports whether the object can be removed
// now. A later deletion may shorten the grace period, but never extend it.
func markDeleted(k *registry.Kind, obj registry.Object, requested *int64, now time.Time) bool {
	var grace int64
	if k.GracePeriod != nil {
		grace = k.GracePeriod(obj, requested)
	}
	if obj.GetDeletionTimestamp() == nil {
		if obj.GetGeneration() > 0 {
			obj.SetGeneration(obj.GetGeneration() + 1)
		}
		setDeletion(obj, now, grace)
	} else if left := obj.GetDeletionGracePeriodSeconds(); requested != nil && left != nil && grace < *left {
		setDeletion(obj, now, grace)
	}
	if k.PrepareDelete != nil {
		k.PrepareDelete(obj)
	}
	return deletable(k, obj)
}

func setDeletion(obj registry.Object, now time.Time, grace int64) {
	at := metav1.NewTime(now.UTC().Truncate(time.Second).Add(time.Duration(grace) * time.Second))
	obj.SetDeletionTimestamp(&at)
	obj.SetDeletionGracePeriodSeconds(&grace)
}

// deletable reports whether nothing blocks the removal of a terminating object.
func deletable(k *registry.Kind, obj registry.Object) bool {
	if obj.GetDeletionTimestamp() == nil || len(obj.GetFinalizers()) > 0 {
		return false
	}
	if k.DeletionPending != nil && k.DeletionPending(obj) {
		return false
	}
	grace := obj.GetDeletionGracePeriodSeconds()
	return grace == nil || *grace == 0
}

func addFinalizer(obj registry.Object, name string) {
	if !slices.Contains(obj.GetFinalizers(), name) {
		obj.SetFinalizers(append(obj.GetFinalizers(), name))
	}
}

func removeFinalizer(obj registry.Object, name string) {
	obj.SetFinalizers(slices.DeleteFunc(slices.Clone(obj.GetFinalizers()), func(f string) bool { return f == name }))
}
