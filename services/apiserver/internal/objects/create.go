package objects

import (
	"cmp"
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Lengths of generated names.
const (
	generatedSuffix  = 5
	generatedPrefix  = 63 - generatedSuffix
	generateAttempts = 8
)

// Create stores a new object, or creates a subresource such as "binding", in which case t names the parent.
// obj is not modified.
func (s *Service) Create(ctx context.Context, t Target, obj registry.Object, dryRun bool) (Stored, error) {
	if handler, ok := s.virtualHandler(t); ok {
		return s.createVirtual(ctx, t, obj, handler, dryRun)
	}
	st, err := s.createStep(ctx, t, obj, nil)
	if err != nil {
		return Stored{}, err
	}
	return first(s.committer.commit(ctx, dryRun, st))
}

func first(outcomes []Outcome, err error) (Stored, error) {
	if err != nil {
		return Stored{}, err
	}
	return outcomes[0].Object, nil
}

func (s *Service) createStep(ctx context.Context, t Target, obj registry.Object, raw []byte) (step, error) {
	if t.Subresource != "" {
		return s.actStep(ctx, t, obj)
	}
	if err := matchNamespace(&t, obj); err != nil {
		return nil, err
	}
	if err := s.authorize(ctx, "create", t, nil); err != nil {
		return nil, err
	}
	if a := t.Kind.AliasOf; a != nil {
		return s.actStep(ctx, Target{Kind: a.Kind, Namespace: t.Namespace, Name: obj.GetName(), Subresource: a.Subresource}, obj)
	}
	if _, ok := s.virtualHandler(t); ok {
		return nil, apierrors.NewBadRequest(fmt.Sprintf("%s are not stored and cannot be part of a transaction", t.Kind.Resource))
	}
	ctx = withMemory(ctx)
	uid, now, versioned := uuid.NewUUID(), s.now(), obj.GetResourceVersion() != ""
	from, seen := newRequestObject(t, obj, raw), t.Kind
	return seenAs(ctx, t.Kind, func(p *plan) (Outcome, error) {
		out, err := s.planNew(ctx, p, from, seen, uid, now)
		// As in Kubernetes, a resourceVersion is rejected only if the object would be stored.
		if versioned && !p.dryRun && (err == nil || apierrors.IsAlreadyExists(err)) {
			return Outcome{}, apierrors.NewBadRequest("resourceVersion should not be set on objects to be created")
		}
		return out, err
	}), nil
}

// planNew plans the creation of the request's object. seen is the kind in the client's version.
func (s *Service) planNew(ctx context.Context, p *plan, from *requestObject, seen *registry.Kind, uid types.UID, now time.Time) (Outcome, error) {
	fresh, err := from.take()
	if err != nil {
		return Outcome{}, err
	}
	t := from.target.stored()
	t.Name = fresh.GetName()
	prepareNew(t.Kind, fresh)
	dropDuplicateOwners(ctx, fresh, "")
	if err := s.updateManagedFields(ctx, p, seen, "", nil, fresh); err != nil {
		return Outcome{}, err
	}
	addFinalizers(t.Kind, fresh)
	if err := s.authorizeChange(ctx, "create", t, nil, fresh); err != nil {
		return Outcome{}, err
	}
	return s.planCreate(ctx, p, t, fresh, uid, now)
}

// planCreate plans the creation of a defaulted object. As in Kubernetes, mutating admission sees the object
// before it has a UID, a creation timestamp or a generated name, and validating admission sees all three.
func (s *Service) planCreate(ctx context.Context, p *plan, t Target, obj registry.Object, uid types.UID, now time.Time) (Outcome, error) {
	k := t.Kind
	if err := p.requireNamespace(t, cmp.Or(t.Name, obj.GetGenerateName())); err != nil && s.admission.GuardsNamespaces() {
		return Outcome{}, err
	}
	if err := p.requireDefinition(t); err != nil {
		return Outcome{}, err
	}
	if err := p.requireEnrolled(ctx, t); err != nil {
		return Outcome{}, err
	}
	admitted, err := s.admit(ctx, p, admission.Create, t, obj, nil)
	if err != nil {
		return Outcome{}, err
	}
	if obj.GetNamespace() != t.Namespace { // A mutating policy may have changed it.
		return Outcome{}, apierrors.NewBadRequest(otherNamespace)
	}
	dropDuplicateOwners(ctx, obj, afterAdmission)
	setSystemFields(obj, uid, now)
	p.chooseName(&t, obj)
	if err := t.checkNew(obj); err != nil {
		return Outcome{}, err
	}
	prepareCreate(k, obj, p.now)
	if err := requested(ctx, k, obj); err != nil {
		return Outcome{}, err
	}
	if err := s.authorizeNeeds(ctx, t, nil, obj); err != nil {
		return Outcome{}, err
	}
	if err := p.allocate(t, obj, nil); err != nil {
		return Outcome{}, err
	}
	errs := k.ValidateMeta(obj)
	if k.Validate != nil {
		errs = append(errs, k.Validate(obj)...)
	}
	if k.ValidateCreate != nil {
		errs = append(errs, k.ValidateCreate(obj)...)
	}
	if len(errs) > 0 {
		return Outcome{}, invalid(k, obj.GetName(), errs)
	}
	if err := p.checkLevel(ctx, k, obj, nil); err != nil {
		return Outcome{}, err
	}
	if err := admitted.check(ctx); err != nil {
		return Outcome{}, err
	}
	if err := p.charge(t, nil, nil, obj); err != nil {
		return Outcome{}, err
	}
	if _, exists := p.Get(t.key()); exists && !p.provided.Has(t.key()) {
		return Outcome{}, apierrors.NewAlreadyExists(t.requested().GroupResource(), t.Name)
	}
	if err := p.claim(t, obj, nil); err != nil {
		return Outcome{}, err
	}
	value, err := t.encodeLimited(obj)
	if err != nil {
		return Outcome{}, err
	}
	if err := t.checkCost(ctx, obj, value, nil); err != nil {
		return Outcome{}, err
	}
	if p.Removed(t.key()) {
		return Outcome{}, apierrors.NewBadRequest(fmt.Sprintf("%s %q is deleted and created again in one transaction; update it instead", k.Resource, t.Name))
	}
	kept, shown, err := t.storageForm(ctx, obj, value)
	if err != nil {
		return Outcome{}, err
	}
	warnCreated(ctx, k, obj)
	if k.Companions != nil && !p.InSteps() {
		p.Steps(2) // The companions must see the object.
	}
	op, err := p.Create(t.key(), p.put(k, obj, kept))
	if err == nil {
		err = s.createCompanions(ctx, p, k, obj)
	}
	return Outcome{Object: storedValue(k, shown, 0), Effect: Created, operation: op}, err
}

// encode returns the stored form, which has no resourceVersion and no type.
func encode(k *registry.Kind, obj registry.Object) ([]byte, error) {
	obj.SetResourceVersion("")
	value, err := obj.Marshal()
	if err != nil {
		return nil, fmt.Errorf("encode %s %q: %w", k.Resource, obj.GetName(), err)
	}
	return value, nil
}
