package objects

import (
	"context"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// VirtualHandler handles the creation of an object that is returned but not stored, such as a review or a
// TokenRequest. The object is defaulted and validated, and the handler may modify it. It may block until ctx
// ends.
type VirtualHandler func(ctx context.Context, t Target, obj registry.Object) (registry.Object, error)

// virtualHandler returns the handler for a create on the target, if the target is virtual.
func (s *Service) virtualHandler(t Target) (VirtualHandler, bool) {
	if len(s.virtualHandlers) == 0 || (t.Subresource == "" && len(t.Kind.Verbs) > 1) {
		return nil, false
	}
	key := t.Kind.StoreResource()
	if t.Subresource != "" {
		key += "/" + t.Subresource
	}
	handler, ok := s.virtualHandlers[key]
	return handler, ok
}

// virtualHandlerFor returns the handler of a change that stores nothing.
func (s *Service) virtualHandlerFor(c Change) (VirtualHandler, bool) {
	if c.Create == nil {
		return nil, false
	}
	return s.virtualHandler(c.Target)
}

// createVirtual is Create for kinds that are not stored.
func (s *Service) createVirtual(ctx context.Context, t Target, obj registry.Object, handler VirtualHandler, dryRun bool) (o Stored, err error) {
	defer panics.Recover(s.log, "handling a request for "+t.Kind.Resource, &err)
	if t.Kind.Namespaced {
		if err := matchNamespace(&t, obj); err != nil {
			return Stored{}, err
		}
	}
	if err := s.authorize(ctx, "create", t, nil); err != nil {
		return Stored{}, err
	}
	obj = obj.DeepCopyObject().(registry.Object)
	if err := s.authorizeChange(ctx, "create", t, nil, obj); err != nil {
		return Stored{}, err
	}
	if t.Subresource != "" { // Hooks do not see reviews.
		return s.createVirtualSubresource(ctx, t, obj, handler, dryRun)
	}
	k := t.Kind
	if err := s.prepareVirtual(k, obj); err != nil {
		return Stored{}, err
	}
	obj, err = handler(ctx, t, obj)
	if err != nil {
		return Stored{}, err
	}
	value, err := encode(k, obj)
	return storedValue(k, value, 0), err
}

func (s *Service) prepareVirtual(k *registry.Kind, obj registry.Object) error {
	if k.Default != nil {
		k.Default(obj)
	}
	k.PrepareCreate(obj, s.now())
	var errs field.ErrorList
	if k.Validate != nil {
		errs = k.Validate(obj)
	}
	if len(errs) > 0 {
		return invalid(k, obj.GetName(), errs)
	}
	return nil
}
