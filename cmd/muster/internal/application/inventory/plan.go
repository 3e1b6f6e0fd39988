package inventory

import (
	"context"
	"fmt"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/sdk"
)

// candidate is an obsolete object that exists, and belongs to the inventory.
type candidate struct {
	prune.Candidate
	key Ref // in the record
}

// plan has the verdicts on the obsolete objects of one version of an inventory.
type plan struct {
	Inventory
	Options
	record *record
	served []sdk.Kind
	kinds  map[schema.GroupKind]sdk.Kind
	// declaredAnywhere is the union of Declared, Elsewhere and Peers, without the namespaces of cluster-scoped objects.
	declaredAnywhere Set
	candidates       []*candidate
	terminating      []Item
	warnings         []string
}

func (inv Inventory) plan(ctx context.Context, options Options) (*plan, error) {
	r, err := inv.read(ctx)
	if err != nil {
		return nil, err
	}
	switch {
	case len(options.Declared) == 0:
		options.HoldAll = true
	case options.DryRun:
		r.begin(options.Declared)
	case !r.complete || r.digest != digestOf(options.Declared):
		return nil, ErrIncomplete
	}
	p := &plan{Inventory: inv, Options: options, record: r}
	obsolete := slices.DeleteFunc(slices.SortedFunc(maps.Keys(r.objects), Ref.compare), options.Declared.Has)
	if err := p.findCandidates(ctx, obsolete); err != nil {
		return nil, err
	}
	p.holdMassDeletion()
	if err := p.decide(ctx); err != nil {
		return nil, err
	}
	p.holdContainers()
	p.nameClaims(ctx)
	return p, nil
}

// findCandidates reads the obsolete objects, and drops the entries of those that the inventory no longer owns.
func (p *plan) findCandidates(ctx context.Context, obsolete []Ref) (err error) {
	if len(obsolete) == 0 {
		return nil
	}
	p.served, err = p.Client.Kinds(ctx)
	if err != nil {
		return err
	}
	p.kinds = map[schema.GroupKind]sdk.Kind{}
	for _, kind := range slices.Backward(p.served) {
		p.kinds[kind.GroupKind()] = kind
	}
	seen := p.scopeAll(p.Declared)
	shared, err := p.listedByPeers(ctx)
	if err != nil {
		return err
	}
	p.declaredAnywhere = seen.Union(p.scopeAll(p.Elsewhere)).Union(p.scopeAll(shared))
	for _, key := range obsolete {
		ref := p.scope(key)
		kind, isServed := p.kinds[ref.groupKind()]
		if !isServed || seen.Has(ref) {
			delete(p.record.objects, key)
			continue
		}
		seen.Insert(ref)
		o, err := prune.Get(ctx, p.Client, kind.GroupVersionKind, ref.Namespace, ref.Name)
		switch {
		case apierrors.IsNotFound(err), apierrors.IsBadRequest(err): // A rejected manifest may have had an invalid name.
		case apierrors.IsForbidden(err):
			p.warnings = append(p.warnings, fmt.Sprintf("%s is no longer tracked, because reading it is forbidden: if it exists, delete it yourself", ref))
		case err != nil:
			return err
		case o.GetAnnotations()[inventorymeta.Annotation] != p.ID():
		case o.GetDeletionTimestamp() != nil:
			p.terminating = append(p.terminating, Item{Ref: ref, UID: o.GetUID()})
		default:
			p.addCandidate(key, o)
			continue
		}
		delete(p.record.objects, key)
	}
	return nil
}

func (p *plan) addCandidate(key Ref, o prune.Object) {
	c := &candidate{prune.NewCandidate(o), key}
	c.Confirmed = slices.Contains(p.Confirmed, o.GetUID())
	switch {
	case p.isDeclared(o):
		c.Verdict = prune.Verdict{Reason: prune.Moving, Detail: "other manifests declare it"}
	case c.Verdict == prune.Keep || slices.Contains(p.Forget, o.GetUID()):
		c.Verdict = prune.Keep
	case p.HoldAll:
		c.Verdict = prune.Verdict{Reason: prune.Requested, Detail: "some manifests are missing or cannot be read"}
	}
	p.candidates = append(p.candidates, c)
}

func (p *plan) isDeclared(o prune.Object) bool { return p.declaredAnywhere.Has(refOf(o)) }

// scope removes the namespace of a cluster-scoped object.
func (p *plan) scope(ref Ref) Ref {
	if kind, ok := p.kinds[ref.groupKind()]; ok && !kind.Namespaced {
		ref.Namespace = ""
	}
	return ref
}

func (p *plan) scopeAll(refs Set) Set {
	scoped := Set{}
	for ref := range refs {
		scoped.Insert(p.scope(ref))
	}
	return scoped
}

// decide applies the rules of package prune in each namespace.
func (p *plan) decide(ctx context.Context) error {
	byNamespace := map[string][]*prune.Candidate{}
	for _, c := range p.candidates {
		if c.Verdict.Reason != prune.Moving {
			byNamespace[c.GetNamespace()] = append(byNamespace[c.GetNamespace()], &c.Candidate)
		}
	}
	for name, candidates := range byNamespace {
		namespace, err := prune.ReadNamespace(ctx, p.Client, p.served, name)
		if err != nil {
			return err
		}
		namespace.Decide(candidates, p.isDeclared)
	}
	return nil
}
