package objects

import (
	"errors"
	"iter"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation/field"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func claimKey(c registry.Claim) state.Key {
	return state.Key{Resource: c.Table, Name: c.Value}
}

// owner identifies the object that holds a claim. It is the value of the claim's entry.
func owner(t Target) string { return t.Kind.StoreResource() + "/" + t.Namespace + "/" + t.Name }

// holder returns the object that holds c after the plan's changes.
func (p *plan) holder(c registry.Claim) string {
	if who, ok := p.claims[c]; ok {
		return who
	}
	if e, ok := p.Get(claimKey(c)); ok {
		return string(e.Value())
	}
	if k, key := p.mirror(c); k != nil && p.has(key) {
		return owner(Target{Kind: k, Name: key.Name})
	}
	return ""
}

// allocate lets the kind allocate the values that the user did not set.
func (p *plan) allocate(t Target, obj, old registry.Object) error {
	if t.Kind.Allocate == nil {
		return nil
	}
	me := owner(t)
	taken := func(c registry.Claim) bool {
		who := p.holder(c)
		return who != "" && who != me
	}
	from := registry.AllocationSource{Taken: taken, Pick: registry.RandomOf(obj.GetUID()).IntN, RelatedObjects: others{p}}
	if err := t.Kind.Allocate(obj, old, from); err != nil {
		return invalid(t.Kind, obj.GetName(), field.ErrorList{err})
	}
	return nil
}

// claim plans the new claims of obj, and releases those that only old has. Either may be
// nil.
func (p *plan) claim(t Target, obj, old registry.Object) error {
	if t.Kind.Claims == nil {
		return nil
	}
	before := claimSet(t.Kind, old)
	after := claimSet(t.Kind, obj)
	me := owner(t)
	for _, c := range claimsOf(t.Kind, obj) {
		if before[c] && p.holder(c) == me {
			continue
		}
		if who := p.holder(c); who != "" && who != me {
			// A value that the object shares already must not block its updates.
			if err := claimTaken(t.Kind, obj, c, who); err != nil && !before[c] {
				return err
			}
			continue
		}
		if err := p.takeClaim(c, me); err != nil {
			return err
		}
	}
	for _, c := range claimsOf(t.Kind, old) {
		if after[c] || p.holder(c) != me {
			continue
		}
		if err := p.releaseClaim(c); err != nil {
			return err
		}
	}
	return nil
}

func (p *plan) takeClaim(c registry.Claim, me string) error {
	if who, ok := p.claims[c]; ok && who == me {
		return nil // named twice by one object
	}
	if e, ok := p.Get(claimKey(c)); ok {
		p.Check(e)
	} else if _, err := p.Create(claimKey(c), &storev1.Operation{Action: storev1.Action_ACTION_PUT, Value: []byte(me)}); err != nil {
		return err
	} else if err := p.addMirror(c, me); err != nil {
		return err
	}
	p.note(c, me)
	return nil
}

func (p *plan) releaseClaim(c registry.Claim) error {
	if who, ok := p.claims[c]; ok && who == "" {
		return nil
	}
	if e, ok := p.Get(claimKey(c)); ok {
		if _, err := p.Remove(e); err != nil {
			return err
		}
		if err := p.dropMirror(c); err != nil {
			return err
		}
	}
	p.note(c, "")
	return nil
}

// claimsOf returns the claims of obj, which may be nil.
func claimsOf(k *registry.Kind, obj registry.Object) []registry.Claim {
	if obj == nil {
		return nil
	}
	return k.Claims(obj)
}

func claimSet(k *registry.Kind, obj registry.Object) map[registry.Claim]bool {
	set := map[registry.Claim]bool{}
	for _, c := range claimsOf(k, obj) {
		set[c] = true
	}
	return set
}

func claimTaken(k *registry.Kind, obj registry.Object, c registry.Claim, holder string) error {
	if k.ClaimTaken == nil {
		return apierrors.NewConflict(k.GroupResource(), obj.GetName(), errClaimed(c))
	}
	err := k.ClaimTaken(obj, c, strings.TrimPrefix(holder, k.StoreResource()+"/"))
	if wrong := (*field.Error)(nil); errors.As(err, &wrong) {
		return invalid(k, obj.GetName(), field.ErrorList{wrong})
	}
	return err
}

func (p *plan) note(c registry.Claim, owner string) {
	if p.claims == nil {
		p.claims = map[registry.Claim]string{}
	}
	p.claims[c] = owner
}

// Claimed returns the values in a claim table, from this member's local state.
func (s *Service) Claimed(table string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for e := range s.replica.Store().View().List(table, "") {
			if !yield(e.Key.Name) {
				return
			}
		}
	}
}
