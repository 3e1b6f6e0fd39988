package objects

import (
	"context"
	"iter"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/internal/model/clientinfo"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// admitted is one change on its way through admission: first the built-in plugins, then the user-defined
// hooks (policies and webhooks). The zero value has neither.
type admitted struct {
	plugins admission.Plugins
	hooks   []admission.Hook
	request *admission.Request
	// seen is the request as hooks see it: for scale, its objects are Scales.
	seen *admission.Request
}

// admit runs mutating admission on obj, which is already defaulted. Most kinds have no plugins, and most
// clusters no hooks.
func (s *Service) admit(ctx context.Context, p *plan, op admission.Operation, t Target, obj, old registry.Object) (admitted, error) {
	a := admitted{plugins: s.admission.ForObject(t.Kind, t.Subresource, obj), hooks: s.activeHooks(p)}
	if len(a.plugins) == 0 && len(a.hooks) == 0 {
		return admitted{}, nil
	}
	a.request = s.request(ctx, p, op, t, obj, old)
	a.seen = a.request
	if err := a.plugins.Admit(a.request); err != nil || len(a.hooks) == 0 {
		return a, err
	}
	sub, _ := t.Kind.Subresource(t.Subresource)
	viaSubresource := t.hasOwnObject() && sub != nil && sub.Get != nil && sub.Apply != nil
	if viaSubresource {
		seen := *a.request
		a.seen = &seen
		if err := a.useSubresourceObjects(sub); err != nil {
			return a, err
		}
	}
	fields := obj.GetManagedFields()
	changed, err := a.mutate(ctx)
	if !changed || err != nil {
		return a, err
	}
	if viaSubresource {
		return a, sub.Apply(obj, a.seen.Object)
	}
	repairManagedFields(ctx, obj, fields)
	return a, nil
}

// useSubresourceObjects shows hooks the subresource's objects instead of the parent's.
func (a admitted) useSubresourceObjects(sub *registry.Subresource) (err error) {
	if a.seen.Object, err = sub.Get(a.request.Object); err == nil {
		a.seen.Old, err = sub.Get(a.request.Old)
	}
	return err
}

// mutate runs the mutating hooks. If a hook changes the object, the plugins run again, followed by the hooks
// that request reinvocation.
func (a admitted) mutate(ctx context.Context) (changed bool, err error) {
	again := a.seen.Attributes().GetReinvocationContext()
	for {
		for _, h := range a.hooks {
			if err := h.Admit(ctx, a.seen); err != nil {
				return false, err
			}
		}
		if !again.ShouldReinvoke() || again.IsReinvoke() {
			return again.ShouldReinvoke(), nil
		}
		again.SetIsReinvoke()
		if err := a.plugins.Admit(a.request); err != nil {
			return false, err
		}
	}
}

// check runs validating admission on the object as it will be stored.
func (a admitted) check(ctx context.Context) error {
	if a.request == nil {
		return nil
	}
	a.request.SetGeneratedName()
	if err := a.plugins.Check(a.request); err != nil {
		return err
	}
	return checkAll(ctx, a.hooks, a.seen)
}

func checkAll(ctx context.Context, hooks []admission.Hook, r *admission.Request) error {
	for _, h := range hooks {
		if err := h.Check(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// admitOperation runs the hooks for an operation that does not store its own object: a deletion or an action.
// Either object may be nil.
func (s *Service) admitOperation(ctx context.Context, p *plan, op admission.Operation, t Target, obj, old registry.Object, options runtime.Object) error {
	hooks := s.activeHooks(p)
	if len(hooks) == 0 {
		return nil
	}
	r := s.request(ctx, p, op, t, obj, old)
	if options != nil {
		r.Options = options
	}
	return runHooks(ctx, hooks, r)
}

// guardData protects the data of deleted PVCs from the update or deletion of old. options are those of a deletion.
func guardData(ctx context.Context, p *plan, t Target, obj, old registry.Object, options *metav1.DeleteOptions) error {
	user, _ := access.UserFrom(ctx)
	if !admission.ActsForUser(user) {
		return nil
	}
	r := admission.Request{
		Operation: admission.Update, Kind: t.Kind, Namespace: t.Namespace, Name: t.Name,
		Object: obj, Old: old, View: overlay{p}, Warn: warner(ctx),
	}
	if options != nil {
		r.Operation, r.Options = admission.Delete, options
	}
	if options != nil && clientinfo.From(ctx).Git.Source != "" {
		return admission.GuardData(&r, admission.GitManager)
	}
	return admission.GuardData(&r, managerOf(ctx))
}

// runHooks runs the mutating and validating hooks for a request that skips the plugins.
func runHooks(ctx context.Context, hooks []admission.Hook, r *admission.Request) error {
	if _, err := (admitted{hooks: hooks, request: r, seen: r}).mutate(ctx); err != nil {
		return err
	}
	return checkAll(ctx, hooks, r)
}

// activeHooks returns the hooks for which users have configured a policy or webhook.
func (s *Service) activeHooks(p *plan) []admission.Hook {
	var out []admission.Hook
	for _, h := range s.hooks {
		if h.Defined(overlay{p}) {
			out = append(out, h)
		}
	}
	return out
}

func (s *Service) request(ctx context.Context, p *plan, op admission.Operation, t Target, obj, old registry.Object) *admission.Request {
	user, _ := access.UserFrom(ctx)
	r := &admission.Request{
		Operation: op, Kind: t.Kind, Namespace: t.Namespace, Name: t.Name, Subresource: t.Subresource,
		Object: obj, Old: old, User: user, View: overlay{p}, Warn: warner(ctx), Annotate: annotator(ctx),
		Kinds: p.kinds, RequestKind: t.seen, DryRun: p.dryRun, CallCache: memoryOf(ctx),
		Level: p.View.Level(), Confined: clientinfo.IsConfined(ctx),
	}
	if len(s.hooks) > 0 {
		o, _ := ctx.Value(optionsKey{}).(writeOptions)
		r.Options = optionsOf(op, o.sent, p.dryRun)
	}
	return r
}

// optionsOf returns the request options that admission sees for an operation.
func optionsOf(op admission.Operation, sent SentOptions, dryRun bool) runtime.Object {
	var dry []string
	if dryRun {
		dry = []string{metav1.DryRunAll}
	}
	typed := func(kind string) metav1.TypeMeta {
		return metav1.TypeMeta{APIVersion: metav1.SchemeGroupVersion.Group + "/" + metav1.SchemeGroupVersion.Version, Kind: kind}
	}
	switch op {
	case admission.Create:
		return &metav1.CreateOptions{TypeMeta: typed("CreateOptions"), DryRun: dry, FieldManager: sent.FieldManager, FieldValidation: sent.FieldValidation}
	case admission.Update:
		return &metav1.UpdateOptions{TypeMeta: typed("UpdateOptions"), DryRun: dry, FieldManager: sent.FieldManager, FieldValidation: sent.FieldValidation}
	}
	return nil
}

// overlay shows plugins the state as it will be after a plan's transaction.
type overlay struct{ plan *plan }

func (o overlay) Get(resource, namespace, name string) (admission.Found, bool) {
	found, ok := o.Peek(resource, namespace, name)
	if ok {
		o.Depend(found)
	}
	return found, ok
}

func (o overlay) Peek(resource, namespace, name string) (admission.Found, bool) {
	e, ok := o.plan.Get(state.Key{Resource: resource, Namespace: namespace, Name: name})
	if !ok {
		return admission.Found{}, false
	}
	return admission.Found{Value: e.Value(), Entry: e}, true
}

func (o overlay) List(resource, namespace string) iter.Seq[admission.Found] {
	return found(o.plan.List(resource, namespace))
}

func (o overlay) Depend(found admission.Found) { o.plan.Check(found.Entry) }

func (o overlay) Mark(resource string) state.Mark { return o.plan.View.Mark(resource, "") }

func (o overlay) Stored(resource string) iter.Seq[admission.Found] {
	return found(o.plan.View.List(resource, ""))
}

func found(entries iter.Seq[*state.Entry]) iter.Seq[admission.Found] {
	return func(yield func(admission.Found) bool) {
		for e := range entries {
			if !yield(admission.Found{Value: e.Value(), Entry: e}) {
				return
			}
		}
	}
}
