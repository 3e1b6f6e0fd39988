package objects

import (
	"context"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// evictStep plans an action that deletes its object and may update others, such as an eviction.
func (s *Service) evictStep(ctx context.Context, t Target, sub *registry.Subresource, action registry.Object) (step, error) {
	if err := s.authorize(ctx, "create", t, nil); err != nil {
		return nil, err
	}
	o, err := sub.Deletes.Options(action)
	if err != nil {
		return nil, err
	}
	if action.GetName() != t.Name {
		return nil, otherName(sub)
	}
	if err := validateDelete(o); err != nil {
		return nil, err
	}
	ctx = withMemory(ctx)
	now := s.now()
	end := func(p *plan) (Outcome, error) {
		was, obj, err := p.load(ctx, t)
		if err != nil {
			return Outcome{}, err
		}
		if err := s.authorizeChange(ctx, "create", t, obj, nil); err != nil {
			return Outcome{}, err
		}
		action := action.DeepCopyObject().(registry.Object) // Admission may change it.
		setSystemFields(action, "", time.Time{})
		if err := s.admitOperation(ctx, p, admission.Create, t, action, nil, nil); err != nil {
			return Outcome{}, err
		}
		if err := guardData(ctx, p, t, nil, obj, &o); err != nil {
			return Outcome{}, err
		}
		if err := sub.Deletes.Prepare(obj, others{p}, now); err != nil {
			return Outcome{}, err
		}
		if err := preconditions(t, obj, o.Preconditions); err != nil {
			return Outcome{}, err
		}
		return p.end(ctx, t, was, obj, o, now)
	}
	return seenAs(ctx, t.Kind, func(p *plan) (Outcome, error) {
		if len(o.DryRun) == 0 {
			return end(p)
		}
		outcome, err := end(p.scratch())
		outcome.operation = -1 // it is not in the transaction
		return outcome, err
	}), nil
}

// scratch returns a plan on the same state that is never committed, for a dry run.
func (p *plan) scratch() *plan {
	return &plan{View: p.View, kinds: p.kinds, fields: p.fields, now: p.now, dryRun: true}
}

// others gives a kind access to other objects within a plan's transaction.
type others struct{ plan *plan }

func (o others) List(resource, namespace string) ([]registry.Object, error) {
	k, err := o.plan.kind(resource)
	if err != nil {
		return nil, err
	}
	var list []registry.Object
	for e := range o.plan.List(resource, namespace) {
		obj, err := storedEntry(k, e).Decode()
		if err != nil {
			return nil, err
		}
		list = append(list, obj)
	}
	return list, nil
}

func (o others) Store(resource string, obj registry.Object) error {
	k, err := o.plan.kind(resource)
	if err != nil {
		return err
	}
	t := Target{Kind: k, Namespace: obj.GetNamespace(), Name: obj.GetName()}
	ctx := context.Background() // Only custom resources need values from the context.
	was, err := o.plan.find(ctx, t)
	if err != nil {
		return err
	}
	_, err = o.plan.store(ctx, t, was, nil, obj)
	return err
}
