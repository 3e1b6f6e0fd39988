package objects

import (
	"fmt"
	"path"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Some kinds mirror claims (registry.Mirror): an IPAddress mirrors a cluster IP. The claim is the source of
// truth, and its mirror is created and deleted in the same transaction.

// mirror returns the kind and key of a claim's mirror, or a nil kind if there is none.
func (p *plan) mirror(c registry.Claim) (*registry.Kind, state.Key) {
	k := p.kinds.MirrorOf(c.Table)
	if k == nil {
		return nil, state.Key{}
	}
	return k, state.Key{Resource: k.StoreResource(), Name: c.Value}
}

// addMirror plans the creation of a new claim's mirror.
func (p *plan) addMirror(c registry.Claim, holder string) error {
	k, key := p.mirror(c)
	if k == nil {
		return nil
	}
	obj := k.Mirror.Of(c.Value, holderOf(holder))
	p.fields.Update(k, "", nil, obj, ownManager, p.now)
	return p.make(k, key, obj)
}

// dropMirror plans the removal of a claim's mirror.
func (p *plan) dropMirror(c registry.Claim) error {
	k, key := p.mirror(c)
	if k == nil {
		return nil
	}
	e, ok := p.Get(key)
	if !ok {
		return nil
	}
	_, err := p.Remove(e)
	return err
}

// requireUnclaimed rejects the deletion of a mirror while its claim exists.
func (p *plan) requireUnclaimed(t Target) error {
	if t.Kind.Mirror == nil {
		return nil
	}
	e, ok := p.Get(claimKey(registry.Claim{Table: t.Kind.Mirror.Table, Value: t.Name}))
	if !ok {
		return nil
	}
	by := holderOf(string(e.Value()))
	return apierrors.NewForbidden(t.Kind.GroupResource(), t.Name,
		fmt.Errorf("it belongs to %s %s and is deleted with it", by.Resource.Resource, path.Join(by.Namespace, by.Name)))
}

// holderOf parses the result of owner.
func holderOf(owner string) registry.Holder {
	resource, rest, _ := strings.Cut(owner, "/")
	namespace, name, _ := strings.Cut(rest, "/")
	return registry.Holder{Resource: schema.ParseGroupResource(resource), Namespace: namespace, Name: name}
}

func (p *plan) has(key state.Key) bool {
	_, ok := p.Get(key)
	return ok
}
