package objects

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// createVirtualSubresource handles a TokenRequest. As in Kubernetes, mutating hooks see what the client sent, with
// defaults. Validating hooks also see what the server has filled in, except for the status with the token.
func (s *Service) createVirtualSubresource(ctx context.Context, t Target, sent registry.Object, handler VirtualHandler, dryRun bool) (Stored, error) {
	sub, _ := t.Kind.Subresource(t.Subresource)
	request := func(p *plan, obj registry.Object) *admission.Request {
		obj = obj.DeepCopyObject().(registry.Object)
		sub.PrepareCreate(obj)
		return s.request(ctx, p, admission.Create, t.stored(), obj, nil)
	}
	ctx = withMemory(ctx)
	obj, hooked := sent, false
	err := s.admitUnstored(ctx, dryRun, func(p *plan, hooks []admission.Hook) error {
		r := request(p, sent)
		obj, hooked = r.Object, true
		_, err := admitted{hooks: hooks, request: r, seen: r}.mutate(ctx)
		return err
	})
	if err != nil {
		return Stored{}, err
	}
	obj, err = handler(ctx, t, obj)
	if err != nil {
		return Stored{}, err
	}
	if err := s.identifyWithParent(t, sub, obj); err != nil {
		return Stored{}, err
	}
	if hooked {
		check := func(p *plan, hooks []admission.Hook) error { return checkAll(ctx, hooks, request(p, obj)) }
		if err := s.admitUnstored(ctx, dryRun, check); err != nil {
			return Stored{}, err
		}
	}
	return encodeSubresource(sub, obj, 0)
}

// identifyWithParent gives obj the UID of the object that t names. The handler has read that object, so the local
// state is recent enough.
func (s *Service) identifyWithParent(t Target, sub *registry.Subresource, obj registry.Object) error {
	e, ok := s.replica.Store().View().Get(t.key())
	if !ok {
		return notFound(t)
	}
	parent, err := storedEntry(t.Kind, e).Meta()
	if err != nil {
		return err
	}
	if uid := obj.GetUID(); uid != "" && uid != parent.UID {
		named := schema.GroupResource{Group: sub.GVK.Group, Resource: sub.GVK.Kind}
		return apierrors.NewConflict(named, t.Name, fmt.Errorf(uidMismatch, uid, parent.UID))
	}
	setSystemFields(obj, parent.UID, s.now())
	return nil
}
