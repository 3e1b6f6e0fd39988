package objects

import (
	"context"
	"fmt"
	"path"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/level"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Some kinds mirror claims (registry.Mirror): an IPAddress mirrors a cluster IP. The claim is the source of
// truth, and its mirror is created and deleted in the same transaction.

const (
	// mirrorBatch is how many mirrors MirrorClaims creates in one transaction.
	mirrorBatch = 200
)

// mirror returns the kind and key of a claim's mirror, or a nil kind if there is none.
func (p *plan) mirror(c registry.Claim) (*registry.Kind, state.Key) {
	k := p.kinds.MirrorOf(c.Table)
	if k == nil || p.View.Level() < level.ClaimMirrors {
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

// MirrorClaims creates the mirrors of claims that predate level.ClaimMirrors. It reports whether none was missing.
func (s *Service) MirrorClaims(ctx context.Context) (complete bool, err error) {
	if s.replica.Store().View().Level() < level.ClaimMirrors {
		return false, nil
	}
	for complete = true; ; complete = false {
		made := 0
		_, err := s.committer.commit(ctx, false, func(p *plan) (Outcome, error) {
			var err error
			made, err = p.mirrorClaims()
			return Outcome{operation: -1}, err
		})
		if err != nil || made == 0 {
			return complete && err == nil, err
		}
	}
}

// mirrorClaims plans a batch of missing mirrors, and returns their number.
func (p *plan) mirrorClaims() (int, error) {
	made := 0
	for _, k := range p.kinds.Kinds() {
		if k.Mirror == nil {
			continue
		}
		for e := range p.List(k.Mirror.Table, "") {
			if made == mirrorBatch {
				return made, nil
			}
			c := registry.Claim{Table: k.Mirror.Table, Value: e.Key.Name}
			if _, key := p.mirror(c); p.has(key) {
				continue
			}
			// Rewrite the claim, so that a concurrent release is replanned and sees the mirror.
			if _, err := p.Replace(e, &storev1.Operation{Action: storev1.Action_ACTION_PUT, Value: e.Value()}); err != nil {
				return 0, err
			}
			if err := p.addMirror(c, string(e.Value())); err != nil {
				return 0, err
			}
			made++
		}
	}
	return made, nil
}

func (p *plan) has(key state.Key) bool {
	_, ok := p.Get(key)
	return ok
}
