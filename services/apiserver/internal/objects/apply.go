package objects

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Patched is Patch, and also reports whether the object was created, which server-side apply does if it is
// missing.
func (s *Service) Patched(ctx context.Context, t Target, patch Patch, dryRun bool) (Stored, bool, error) {
	st, err := s.patchStep(ctx, t, patch)
	if err != nil {
		return Stored{}, false, err
	}
	outcomes, err := s.committer.commit(ctx, dryRun, st)
	if err != nil {
		return Stored{}, false, err
	}
	stored, err := viaSubresource(t, outcomes[0].Object)
	return stored, outcomes[0].Effect == Created, err
}

func (s *Service) applyStep(ctx context.Context, t Target, patch Patch) (step, error) {
	data, err := codec.ToJSON(patch.Data)
	if err != nil {
		return nil, badYAML(err)
	}
	if err := codec.CheckJSON(data, t.NewObject()); err != nil {
		return nil, err
	}
	t.applied = true
	uid, manager, now := uuid.NewUUID(), managerOf(ctx), s.now()
	apply := func(live registry.Object) (registry.Object, error) {
		configuration := &unstructured.Unstructured{Object: map[string]any{}}
		if _, err := codec.Ignore.Read(data, &configuration.Object); err != nil {
			return nil, badYAML(err)
		}
		registry.CompleteNested(t.Kind, configuration.Object, live)
		obj, err := s.fields.Apply(t.Kind, t.Subresource, live, configuration, manager, patch.Force, memoryOf(ctx).Convert)
		if err != nil {
			return nil, unknownError(err)
		}
		if t.Kind.AfterApply != nil && t.Subresource == "" {
			t.Kind.AfterApply(obj, func(path ...string) bool {
				value, _, _ := unstructured.NestedFieldNoCopy(configuration.Object, path...)
				return value != nil
			})
		}
		return obj, patch.checkYAML()
	}
	return seenAs(ctx, t.Kind, func(p *plan) (Outcome, error) {
		if _, exists := p.Get(t.key()); !exists && t.Subresource == "" {
			return s.applyNew(ctx, p, t, uid, now, apply)
		}
		return s.planUpdate(ctx, p, t.stored(), change{verb: "patch", seen: t.Kind, managed: true, make: func(old registry.Object) (registry.Object, error) {
			obj, err := apply(old)
			if err != nil {
				return nil, err
			}
			_, err = matchURL(Target{Kind: t.Kind, Namespace: t.Namespace, Name: t.Name}, obj)
			return obj, err
		}})
	}), nil
}

// badYAML is the error for a configuration that cannot be decoded.
func badYAML(err error) error {
	return apierrors.NewBadRequest(fmt.Sprintf("error decoding YAML: %v", err))
}

// checkYAML checks for duplicate fields.
func (p Patch) checkYAML() error {
	if p.Validation == codec.Ignore {
		return nil
	}
	err := codec.Duplicates(p.Data)
	switch {
	case err == nil:
		return nil
	case p.Validation == codec.Strict:
		return apierrors.NewBadRequest(fmt.Sprintf("error strict decoding YAML: %v", err))
	}
	p.Warn(err.Error())
	return nil
}

// applyNew plans the creation of an object by server-side apply.
func (s *Service) applyNew(ctx context.Context, p *plan, t Target, uid types.UID, now time.Time, apply func(registry.Object) (registry.Object, error)) (Outcome, error) {
	if err := s.authorize(ctx, "create", t, nil); err != nil {
		return Outcome{}, err
	}
	obj, err := apply(nil)
	if err != nil {
		return Outcome{}, err
	}
	switch {
	case obj.GetUID() != "":
		return Outcome{}, conflict(t, fmt.Errorf("uid mismatch: the provided object specified uid %s, and no existing object was found", obj.GetUID()))
	case obj.GetName() == "":
		return Outcome{}, apierrors.NewBadRequest(fmt.Sprintf("the name of the object (%s based on URL) was undeterminable: name must be provided", t.Name))
	}
	if t, err = matchURL(t, obj); err != nil {
		return Outcome{}, err
	}
	obj.SetResourceVersion("")
	t = t.stored()
	prepareNew(t.Kind, obj)
	addFinalizers(t.Kind, obj)
	if err := s.authorizeChange(ctx, "create", t, nil, obj); err != nil {
		return Outcome{}, err
	}
	return s.planCreate(ctx, p, t, obj, uid, now)
}
