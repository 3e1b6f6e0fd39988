package objects

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// actStep plans a create on a subresource that acts on its parent object, such as a binding.
func (s *Service) actStep(ctx context.Context, t Target, action registry.Object) (step, error) {
	if err := matchNamespace(&t, action); err != nil {
		return nil, err
	}
	sub, ok := t.Kind.Subresource(t.Subresource)
	if ok && sub.Deletes != nil {
		return s.evictStep(ctx, t, sub, action)
	}
	if !ok || sub.Apply == nil {
		return nil, apierrors.NewMethodNotSupported(t.Kind.GroupResource(), "create")
	}
	if err := s.authorize(ctx, "create", t, nil); err != nil {
		return nil, err
	}
	if name := action.GetName(); name != "" && name != t.Name {
		return nil, otherName(sub)
	}
	ctx = withMemory(ctx)
	return seenAs(ctx, t.Kind, func(p *plan) (Outcome, error) {
		was, obj, err := p.load(ctx, t)
		if err != nil {
			return Outcome{}, err
		}
		if uid := action.GetUID(); uid != "" && uid != obj.GetUID() {
			return Outcome{}, conflict(t, fmt.Errorf(uidMismatch, uid, obj.GetUID()))
		}
		if version := action.GetResourceVersion(); version != "" && version != obj.GetResourceVersion() {
			return Outcome{}, conflict(t, errModified)
		}
		if err := s.authorizeChange(ctx, "create", t, obj, action); err != nil {
			return Outcome{}, err
		}
		action := action.DeepCopyObject().(registry.Object) // Admission may change it.
		action.SetName(t.Name)
		request := s.request(ctx, p, admission.Create, t, action, nil)
		request.Parent = obj
		if err := s.admission.For(t.Kind, t.Subresource).Admit(request); err != nil {
			return Outcome{}, err
		}
		if err := s.admitOperation(ctx, p, admission.Create, t, action, nil, nil); err != nil {
			return Outcome{}, err
		}
		if err := sub.Apply(obj, action); err != nil {
			return Outcome{}, actionError(t, err)
		}
		return p.store(ctx, t, was, nil, obj)
	}), nil
}

func otherName(sub *registry.Subresource) error {
	return apierrors.NewBadRequest(fmt.Sprintf("name in URL does not match name in %s object", sub.GVK.Kind))
}

// actionError returns an API error unchanged, and turns any other error into a conflict.
func actionError(t Target, err error) error {
	if status := apierrors.APIStatus(nil); errors.As(err, &status) {
		return err
	}
	return conflict(t, err)
}
