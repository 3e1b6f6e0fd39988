package objects

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/fieldmanager"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const uidMismatch = "Precondition failed: UID in precondition: %v, UID in object meta: %v"

// Update replaces an object, its status or another subresource of it. A
// resourceVersion in obj makes it conditional. obj is not modified.
func (s *Service) Update(ctx context.Context, t Target, obj registry.Object, dryRun bool) (Stored, error) {
	stored, _, err := s.Put(ctx, t, obj, dryRun)
	return stored, err
}

// Put is Update, and also reports whether the object was created, which happens for kinds with
// CreateOnUpdate.
func (s *Service) Put(ctx context.Context, t Target, obj registry.Object, dryRun bool) (Stored, bool, error) {
	st, err := s.updateStep(ctx, t, obj, nil)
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

// viaSubresource converts an object that was changed through a subresource to that subresource's object.
func viaSubresource(t Target, stored Stored) (Stored, error) {
	if sub, ok := t.Kind.Subresource(t.Subresource); ok && sub.Get != nil && sub.NewObject != nil && stored.newObject != nil {
		return subresourceOf(t, stored)
	}
	return stored, nil
}

func (s *Service) updateStep(ctx context.Context, t Target, obj registry.Object, raw []byte) (step, error) {
	t, err := matchURL(t, obj)
	if err != nil {
		return nil, err
	}
	if err := s.authorize(ctx, "update", t, nil); err != nil {
		return nil, err
	}
	ctx = withMemory(ctx)
	from, createsOnUpdate, uid, now := newRequestObject(t, obj, raw), t.createsOnUpdate(obj), types.UID(""), s.now()
	if createsOnUpdate {
		uid = uuid.NewUUID()
	}
	return seenAs(ctx, t.Kind, func(p *plan) (Outcome, error) {
		if createsOnUpdate {
			if _, exists := p.Get(t.key()); !exists {
				if err := s.authorize(ctx, "create", t, nil); err != nil {
					return Outcome{}, err
				}
				return s.planNew(ctx, p, from, t.Kind, uid, now)
			}
		}
		return s.planUpdate(ctx, p, from.target.stored(), change{verb: "update", seen: from.target.Kind, make: func(old registry.Object) (registry.Object, error) {
			obj, err := from.take()
			if err != nil {
				return nil, err
			}
			if from.target.reported(ctx) {
				keepMetadata(obj, old)
			}
			return obj, nil
		}})
	}), nil
}

// reported reports whether an update is a status update by a node.
func (t Target) reported(ctx context.Context) bool {
	user, _ := access.UserFrom(ctx)
	return t.Subresource == "status" && t.Kind.StatusFromNodes && user.Role() == accessv1.Role_ROLE_NODE
}

// keepMetadata discards the metadata that an agent sends with a status. It comes from the agent's cache, and
// may be older than users' changes.
func keepMetadata(obj, old registry.Object) {
	obj.SetGenerateName(old.GetGenerateName())
	obj.SetLabels(maps.Clone(old.GetLabels()))
	obj.SetAnnotations(maps.Clone(old.GetAnnotations()))
	obj.SetFinalizers(slices.Clone(old.GetFinalizers()))
	obj.SetManagedFields(nil) // nil keeps the stored ones
}

// createsOnUpdate reports whether an update with obj creates the object if it is missing.
func (t Target) createsOnUpdate(obj registry.Object) bool {
	return t.stored().Kind.CreateOnUpdate && t.Subresource == "" && obj.GetResourceVersion() == "" && obj.GetUID() == ""
}

// matchURL makes the names of the request and the object agree. It returns the
// target with them.
func matchURL(t Target, obj registry.Object) (Target, error) {
	if t.Name == "" {
		t.Name = obj.GetName()
	}
	if obj.GetName() == "" && t.Subresource != "" {
		obj.SetName(t.Name)
	}
	if obj.GetName() != t.Name {
		return t, apierrors.NewBadRequest(fmt.Sprintf("the name of the object (%s) does not match the name on the URL (%s)", obj.GetName(), t.Name))
	}
	if !t.Kind.Namespaced {
		obj.SetNamespace("") // Kubernetes ignores it, too.
		return t, nil
	}
	if obj.GetNamespace() == "" {
		obj.SetNamespace(t.Namespace)
	}
	if t.Namespace == "" {
		t.Namespace = obj.GetNamespace()
	}
	if obj.GetNamespace() != t.Namespace {
		return t, apierrors.NewBadRequest(otherNamespace)
	}
	return t, nil
}

// planUpdate plans an update of an existing object.
func (s *Service) planUpdate(ctx context.Context, p *plan, t Target, c change) (Outcome, error) {
	if err := p.requireCurrent(t); err != nil {
		return Outcome{}, err
	}
	was, old, err := p.load(ctx, t)
	if err != nil {
		return Outcome{}, err
	}
	if err := s.authorizeChange(ctx, c.verb, t, old, nil); err != nil {
		return Outcome{}, err
	}
	obj, err := s.changed(ctx, p, t, old, c)
	if err != nil {
		return Outcome{}, err
	}
	if rv := obj.GetResourceVersion(); rv != "" && rv != "0" && rv != old.GetResourceVersion() {
		return Outcome{}, conflict(t, errModified)
	}
	if err := requireVersion(t, obj); err != nil {
		return Outcome{}, err
	}
	if uid := obj.GetUID(); uid != "" && uid != old.GetUID() {
		return Outcome{}, c.uidError(t, uid, old.GetUID())
	}
	registry.KeepServerFields(obj, old)
	if err := s.authorizeChange(ctx, c.verb, t, old, obj); err != nil {
		return Outcome{}, err
	}
	if c.verb == "update" && t.Subresource == "" {
		dropDuplicateOwners(ctx, obj, "")
	}
	if t.Kind.Default != nil {
		t.Kind.Default(obj)
	}
	if err := s.track(ctx, p, t, c, obj, old); err != nil {
		return Outcome{}, err
	}
	if err := s.authorizeNeeds(ctx, t, old, obj); err != nil {
		return Outcome{}, err
	}
	if err := s.prepareUpdate(ctx, p, t, obj, old); err != nil {
		return Outcome{}, err
	}
	if err := p.claim(t, obj, old); err != nil {
		return Outcome{}, err
	}
	if t.Subresource == "" {
		warnChanged(ctx, t.Kind, obj, old)
	}
	return p.store(ctx, t, was, old, obj)
}

// requireVersion rejects an update without a resourceVersion, for kinds that require one.
func requireVersion(t Target, obj registry.Object) error {
	if rv := obj.GetResourceVersion(); !t.Kind.RequireResourceVersion || (rv != "" && rv != "0") {
		return nil
	}
	// Kubernetes names the resource here, not the kind.
	named := schema.GroupKind{Group: t.Kind.GVK.Group, Kind: t.Kind.Resource}
	return apierrors.NewInvalid(named, t.Name, field.ErrorList{
		field.Invalid(field.NewPath("metadata", "resourceVersion"), 0, "must be specified for an update")})
}

// changed applies the change to the object, through its subresource if there is one.
func (s *Service) changed(ctx context.Context, p *plan, t Target, old registry.Object, c change) (registry.Object, error) {
	if !t.hasOwnObject() {
		return c.make(old)
	}
	sub, ok := t.Kind.Subresource(t.Subresource)
	if !ok || sub.Apply == nil || sub.Get == nil {
		return nil, apierrors.NewMethodNotSupported(t.Kind.GroupResource(), "update")
	}
	view, err := sub.Get(old)
	if err != nil {
		return nil, fmt.Errorf("read %s of %s %q: %w", t.Subresource, t.Kind.Resource, t.Name, err)
	}
	view.SetResourceVersion(old.GetResourceVersion())
	fields := fieldmanager.NewScale(t.Kind, sub, old)
	if err := fields.ToScale(view); err != nil {
		return nil, err
	}
	before := view.DeepCopyObject().(registry.Object)
	if view, err = c.make(view); err != nil {
		return nil, err
	}
	if uid := view.GetUID(); uid != "" && uid != old.GetUID() {
		return nil, conflict(t, fmt.Errorf(uidMismatch, uid, old.GetUID()))
	}
	if !c.managed {
		if err := s.updateManagedFields(ctx, p, c.seen, t.Subresource, before, view); err != nil {
			return nil, err
		}
	}
	obj := old.DeepCopyObject().(registry.Object)
	if err := sub.Apply(obj, view); err != nil {
		return nil, actionError(t, err)
	}
	if rv := view.GetResourceVersion(); rv != "" {
		obj.SetResourceVersion(rv)
	}
	return obj, fields.FromScale(obj, view)
}

// load returns what t names, encoded and decoded.
func (p *plan) load(ctx context.Context, t Target) (Stored, registry.Object, error) {
	was, err := p.find(ctx, t)
	if err != nil {
		return Stored{}, nil, err
	}
	obj, err := was.Decode()
	return was, obj, err
}

func (p *plan) find(ctx context.Context, t Target) (Stored, error) {
	e, ok := p.Get(t.key())
	if !ok {
		return Stored{}, notFound(t)
	}
	return storedEntry(t.Kind, e).planned(ctx)
}

// store plans the replacement of was by obj. It plans no write if they are equal, and removes a terminating
// object that nothing blocks any more. old is was decoded and unmodified, or nil.
func (p *plan) store(ctx context.Context, t Target, was Stored, old, obj registry.Object) (Outcome, error) {
	value, err := t.encodeLimited(obj)
	if err != nil {
		return Outcome{}, err
	}
	if deletable(t.Kind, obj) && !t.markOnly {
		return p.planRemove(t, was, obj, value)
	}
	if (bytes.Equal(value, was.Value) || (len(value) == len(was.Value) && onlyTimestampsDiffer(t.Kind, obj, value, was))) && t.current(was.entry) {
		p.Check(was.entry)
		return Outcome{Object: was, operation: p.OperationOn(t.key())}, nil
	}
	if old != nil { // Deletions, bindings and evictions always succeed.
		if err := t.checkCost(ctx, obj, value, was.Value); err != nil {
			return Outcome{}, err
		}
	}
	if err := p.charge(t, &was, old, obj); err != nil {
		return Outcome{}, err
	}
	kept, seen, err := t.storageForm(ctx, obj, value)
	if err != nil {
		return Outcome{}, err
	}
	op, err := p.Replace(was.entry, p.put(t.Kind, obj, kept))
	p.witnessStore(ctx, was, old, obj)
	return Outcome{Object: storedValue(t.Kind, seen, was.Revision), Effect: Updated, operation: op}, err
}

// planRemove plans the removal of the object. value is its last state.
func (p *plan) planRemove(t Target, was Stored, obj registry.Object, value []byte) (Outcome, error) {
	if err := p.claim(t, nil, obj); err != nil {
		return Outcome{}, err
	}
	if err := p.charge(t, &was, nil, nil); err != nil {
		return Outcome{}, err
	}
	op, err := p.Remove(was.entry)
	if p.witness != nil {
		p.witness.Removed(&p.Draft, was.entry, obj, p.now)
	}
	return Outcome{Object: storedValue(t.Kind, value, was.Revision), Gone: true, Effect: Deleted, operation: op}, err
}
