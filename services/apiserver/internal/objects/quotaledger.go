package objects

import (
	"fmt"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/internal/model/finding"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// ledger holds each namespace's accounts as they are after a plan (see registry.Accounting).
type ledger map[string][]quotaAccount

// quotaAccount is a ResourceQuota. Plans share the object, so it is replaced and never modified.
type quotaAccount struct {
	entry   *state.Entry
	object  registry.Object
	changed bool
}

// changed reports whether the plan changes any account.
func (l ledger) changed() bool {
	for _, accounts := range l {
		if slices.ContainsFunc(accounts, func(a quotaAccount) bool { return a.changed }) {
			return true
		}
	}
	return false
}

// copy returns an independent copy.
func (l ledger) copy() ledger {
	c := maps.Clone(l)
	for namespace := range c {
		c[namespace] = slices.Clone(c[namespace])
	}
	return c
}

// charge adds a change to the accounts of the object's namespace. was is nil for a new object, and obj is nil
// for a deleted one. old is was decoded, or nil if it has not been decoded yet.
func (p *plan) charge(t Target, was *Stored, old, obj registry.Object) error {
	kind := p.kinds.Accounts()
	if !t.Kind.Namespaced || kind == nil {
		return nil
	}
	u := registry.UsageChange{Resource: t.Kind.StoreResource(), Subresource: t.Subresource, Old: old, New: obj}
	if was != nil && obj != nil && !kind.Accounting.MayChange(u) {
		return nil // The update cannot affect usage.
	}
	if p.View.Count(kind.StoreResource(), t.Namespace) == 0 {
		p.noAccount(t.Namespace)
		return nil
	}
	if was != nil && old == nil {
		var err error
		if u.Old, err = was.Decode(); err != nil {
			return err
		}
	}
	accounts, err := p.accounts(kind, t.Namespace)
	if err != nil {
		return err
	}
	namespace := t.Namespace
	u.Get = func(resource, name string) runtime.Object { return p.related(resource, namespace, name) }
	for i, a := range accounts {
		next, err := kind.Accounting.Charge(a.object, u)
		if err != nil {
			return finding.Reject(apierrors.NewForbidden(t.Kind.GroupResource(), t.Name, err), finding.In(err)...)
		}
		if next != a.object {
			accounts[i].object, accounts[i].changed = next, true
		}
	}
	return nil
}

// related returns an object of the namespace or of the cluster as it is after the plan, or nil.
func (p *plan) related(resource, namespace, name string) runtime.Object {
	k, err := p.kind(resource)
	if err != nil {
		return nil
	}
	if !k.Namespaced {
		namespace = ""
	}
	if e, ok := p.Get(state.Key{Resource: resource, Namespace: namespace, Name: name}); ok {
		if obj, err := storedEntry(k, e).Decode(); err == nil {
			return obj
		}
	}
	return nil
}

// noAccount makes the transaction fail if an account is added concurrently, which rewrites the namespace. A
// create depends on the namespace anyway.
func (p *plan) noAccount(namespace string) {
	if e, ok := p.Get(state.Key{Resource: namespaces, Name: namespace}); ok {
		p.Check(e)
	}
}

// accounts returns the accounts of a namespace.
func (p *plan) accounts(kind *registry.Kind, namespace string) ([]quotaAccount, error) {
	if list, ok := p.ledger[namespace]; ok {
		return list, nil
	}
	var list []quotaAccount
	for e := range p.View.List(kind.StoreResource(), namespace) {
		obj, err := storedEntry(kind, e).Decode()
		if err != nil {
			return nil, err
		}
		a := quotaAccount{entry: e, object: obj}
		if !kind.Accounting.Current(obj) {
			if a.object, err = kind.Accounting.Measure(obj, contents{p.View, namespace, p.kind}); err != nil {
				return nil, err
			}
			a.changed = true
		}
		list = append(list, a)
	}
	if p.ledger == nil {
		p.ledger = ledger{}
	}
	p.ledger[namespace] = list
	return list, nil
}

// settleLedger adds the new usage to the transaction. It keeps the transaction's other changes to an account,
// and skips accounts that the transaction removes.
func (p *plan) settleLedger() error {
	for _, namespace := range slices.Sorted(maps.Keys(p.ledger)) {
		for _, a := range p.ledger[namespace] {
			if !a.changed {
				continue
			}
			if err := p.settleAccount(a); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *plan) settleAccount(a quotaAccount) error {
	key := a.entry.Key.Plain()
	if p.Changes(key) && !p.InSteps() {
		return nil // The account itself was what changed.
	}
	e, ok := p.Get(key)
	if !ok {
		return nil
	}
	kind, obj := p.kinds.Accounts(), a.object.DeepCopyObject().(registry.Object)
	if p.Changes(key) {
		var err error
		if obj, err = storedEntry(kind, e).Decode(); err != nil {
			return err
		}
		kind.Accounting.Carry(obj, a.object)
	}
	value, err := encode(kind, obj)
	if err != nil {
		return err
	}
	_, err = p.Replace(e, p.put(kind, obj, value))
	return err
}

// contents gives an account access to the objects of a namespace, to recount usage.
type contents struct {
	view      state.View
	namespace string
	kind      func(resource string) (*registry.Kind, error)
}

func (c contents) Count(resource string) (int64, error) {
	return int64(c.view.Count(resource, c.namespace)), nil
}

func (c contents) Each(resource string, each func(runtime.Object)) error {
	k, err := c.kind(resource)
	if err != nil {
		return err
	}
	if !k.Namespaced {
		c.namespace = ""
	}
	for e := range c.view.List(resource, c.namespace) {
		obj, err := storedEntry(k, e).Decode()
		if err != nil {
			return err
		}
		each(obj)
	}
	return nil
}

// fence forces concurrent changes in the namespace to be replanned, because they were planned without the
// account that this plan adds.
func (p *plan) fence(namespace string) error {
	key := state.Key{Resource: namespaces, Name: namespace}
	e, ok := p.Get(key)
	if !ok || p.Changes(key) {
		return nil
	}
	_, err := p.Replace(e, &storev1.Operation{
		Action: storev1.Action_ACTION_PUT, Value: e.Value(), Index: e.Index(), ExpiresUnix: e.Expires,
	})
	return err
}

// batchNamespace returns the namespace if the plan charges only that namespace's accounts and does not
// otherwise change them. Such a plan can be batched with others.
func (p *plan) batchNamespace() (namespace string, ok bool) {
	if len(p.ledger) != 1 {
		return "", false
	}
	for ns, accounts := range p.ledger {
		namespace = ns
		for _, a := range accounts {
			if p.Changes(a.entry.Key.Plain()) {
				return "", false
			}
		}
	}
	return namespace, true
}

// kind looks up a kind by its storage resource.
func (p *plan) kind(resource string) (*registry.Kind, error) {
	k, ok := p.kinds.ByStoreResource(resource)
	if !ok {
		return nil, fmt.Errorf("%s are not served", resource)
	}
	return k, nil
}
