package objects

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const otherNamespace = "the namespace of the provided object does not match the namespace sent on the request"

// matchNamespace makes the namespaces of the request and the object agree.
func matchNamespace(t *Target, obj registry.Object) error {
	if !t.Kind.Namespaced {
		if obj.GetNamespace() != "" && t.Namespace == "" {
			obj.SetNamespace("") // Kubernetes clears it silently.
		}
		return nil
	}
	switch {
	case obj.GetNamespace() == "":
		obj.SetNamespace(t.Namespace)
	case t.Namespace == "":
		t.Namespace = obj.GetNamespace()
	case obj.GetNamespace() != t.Namespace:
		return apierrors.NewBadRequest(otherNamespace)
	}
	if t.Namespace == "" {
		return apierrors.NewBadRequest("an empty namespace may not be set during creation")
	}
	return nil
}

// prepareNew clears the fields that only the server sets, and applies defaults.
func prepareNew(k *registry.Kind, obj registry.Object) {
	setSystemFields(obj, "", time.Time{})
	if k.Default != nil {
		k.Default(obj)
	}
}

// setSystemFields overwrites the metadata that neither a client nor admission may set in a new object.
func setSystemFields(obj registry.Object, uid types.UID, created time.Time) {
	obj.SetUID(uid)
	obj.SetCreationTimestamp(metav1.NewTime(created.UTC().Truncate(time.Second)))
	obj.SetDeletionTimestamp(nil)
	obj.SetDeletionGracePeriodSeconds(nil)
	obj.SetSelfLink("")
}

// addFinalizers adds those of the kind. It is called after the managed fields are set: the
// client that created the object does not own them.
func addFinalizers(k *registry.Kind, obj registry.Object) {
	for _, f := range k.Finalizers {
		addFinalizer(obj, f)
	}
}

// prepareCreate resets the fields that a client may not set. It runs after mutating admission, whose changes
// affect derived fields such as a pod's QoS class.
func prepareCreate(k *registry.Kind, obj registry.Object, now time.Time) {
	if k.PrepareCreate != nil {
		k.PrepareCreate(obj, now)
	}
}

// requested passes the requesting user to the kind.
func requested(ctx context.Context, k *registry.Kind, obj registry.Object) error {
	if k.SetRequester == nil {
		return nil
	}
	user, _ := access.UserFrom(ctx)
	return k.SetRequester(obj, user)
}

// chooseName generates a name from metadata.generateName.
func (p *plan) chooseName(t *Target, obj registry.Object) {
	if obj.GetName() == "" && obj.GetGenerateName() != "" {
		base := obj.GetGenerateName()
		if len(base) > generatedPrefix {
			base = base[:generatedPrefix]
		}
		random := registry.RandomOf(obj.GetUID())
		for range generateAttempts {
			t.Name = base + registry.Suffix(random)
			if _, taken := p.Get(t.key()); !taken {
				break
			}
		}
		obj.SetName(t.Name)
	}
	t.Name = obj.GetName()
}

// prepareUpdate admits, prepares and validates the object to store.
func (s *Service) prepareUpdate(ctx context.Context, p *plan, t Target, obj, old registry.Object) error {
	admitted, err := s.admit(ctx, p, admission.Update, t, obj, old)
	if err != nil {
		return err
	}
	dropDuplicateOwners(ctx, obj, afterAdmission)
	if err := t.checkChanged(obj, old); err != nil {
		return err
	}
	if err := p.prepareUpdate(t, obj, old); err != nil {
		return err
	}
	if err := p.checkLevel(ctx, t.Kind, obj, old); err != nil {
		return err
	}
	if err := guardData(ctx, p, t, obj, old, nil); err != nil {
		return err
	}
	return admitted.check(ctx)
}

func (p *plan) prepareUpdate(t Target, obj, old registry.Object) error {
	k := t.Kind
	if t.Subresource == "status" {
		return prepareStatus(k, obj, old)
	}
	sub, ok := k.Subresource(t.Subresource)
	if ok && sub.Direct {
		return nil
	}
	prepare, validate := k.PrepareUpdate, k.ValidateUpdate
	if ok && sub.PrepareUpdate != nil {
		prepare, validate = sub.PrepareUpdate, sub.ValidateUpdate
	}
	if prepare != nil {
		prepare(obj, old)
	}
	if err := p.allocate(t, obj, old); err != nil {
		return err
	}
	errs := k.ValidateMetaUpdate(obj, old)
	if k.Validate != nil {
		errs = append(errs, k.Validate(obj)...)
	}
	if validate != nil {
		errs = append(errs, validate(obj, old)...)
	}
	if len(errs) > 0 {
		return invalid(k, obj.GetName(), errs)
	}
	return nil
}

func prepareStatus(k *registry.Kind, obj, old registry.Object) error {
	if k.PrepareStatusUpdate != nil {
		k.PrepareStatusUpdate(obj, old)
	}
	errs := k.ValidateMetaUpdate(obj, old)
	if k.ValidateStatusUpdate != nil {
		errs = append(errs, k.ValidateStatusUpdate(obj, old)...)
	}
	if len(errs) > 0 {
		return invalid(k, obj.GetName(), errs)
	}
	return nil
}
