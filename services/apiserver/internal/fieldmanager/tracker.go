// Package fieldmanager maintains metadata.managedFields and implements server-side apply. It uses Kubernetes'
// library (apimachinery's managedfields). For most writes, a faster comparison of the Go values gives the
// same result.
package fieldmanager

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/managedfields"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Tracker keeps the managed fields of objects of all kinds. Its methods may be called from
// any goroutine. The data for a kind is created when one is first written.
type Tracker struct {
	all     []*registry.Kind
	kinds   sync.Map // kindKey → func() (*kind, error)
	differs sync.Pool

	compiling sync.Mutex
	shapes    map[shapeKey]*shape // of all kinds: these share most of their types
}

// kindKey names what is written: a kind of object, through a subresource or not.
type kindKey struct {
	kind *registry.Kind
	sub  string
}

// kind is the cached data of one kind.
type kind struct {
	version string // as entries name it
	sub     string
	library *managedfields.FieldManager
	// with builds a field manager that converts between versions with the given function.
	with    func(convert Convert) (*managedfields.FieldManager, error)
	schemas *schemas
	empty   func() registry.Object
	shape   *shape        // nil where only the library will do
	zero    reflect.Value // an empty object
}

// New returns a Tracker for the kinds.
func New(kinds []*registry.Kind) *Tracker {
	return &Tracker{all: kinds, shapes: map[shapeKey]*shape{}, differs: sync.Pool{New: func() any { return &differ{} }}}
}

// of returns the cached data for writes to the kind through the subresource.
func (t *Tracker) of(k *registry.Kind, sub string) (*kind, error) {
	key := kindKey{k, sub}
	known, ok := t.kinds.Load(key)
	if !ok {
		t.forget(k)
		known, _ = t.kinds.LoadOrStore(key, sync.OnceValues(func() (*kind, error) { return t.newKind(k, sub) }))
	}
	return known.(func() (*kind, error))()
}

// forget drops the cached data of earlier revisions of the kind's CRD.
func (t *Tracker) forget(k *registry.Kind) {
	if k.DefinedBy == "" {
		return
	}
	t.kinds.Range(func(key, _ any) bool {
		if old := key.(kindKey).kind; old.DefinedBy == k.DefinedBy && old.Since < k.Since {
			t.kinds.Delete(key)
		}
		return true
	})
}

// schemasOf returns the schemas of a kind's versions and subresources. Those of all kinds would take half of a
// server's start, and most kinds are never written.
func (t *Tracker) schemasOf(k *registry.Kind, sub string) (*schemas, error) {
	if sub != "" {
		parent, err := t.of(k, "")
		if err != nil {
			return nil, err
		}
		return parent.schemas, nil
	}
	if versions := t.versions(k); versions != nil {
		return newSchemas(versions)
	}
	return newSchemas([]*registry.Kind{k})
}

func (t *Tracker) newKind(k *registry.Kind, name string) (*kind, error) {
	all, err := t.schemasOf(k, name)
	if err != nil {
		return nil, err
	}
	o := objects{gvk: k.GVK, make: k.New, initial: k.Default, versions: t.versions(k)}
	hub := o.gvk.GroupVersion()
	if k.Stored != nil {
		hub = k.Stored.Kind.GVK.GroupVersion()
	}
	sub, ok := k.Subresource(name)
	own := !ok || sub.NewObject == nil
	if !own {
		o = objects{gvk: sub.GVK, make: sub.NewObject}
		hub = sub.GVK.GroupVersion()
	}
	out := &kind{version: o.gvk.GroupVersion().String(), sub: name, schemas: all, empty: o.empty}
	out.with = func(convert Convert) (*managedfields.FieldManager, error) {
		o := o
		o.convert = convert
		library, err := managedfields.NewDefaultFieldManager(all, o, o, o, o.gvk, hub, name, filterOf(k, name))
		if err != nil {
			return nil, fmt.Errorf("track fields of %s: %w", k.Resource, err)
		}
		return library, nil
	}
	if out.library, err = out.with(nil); err != nil {
		return nil, err
	}
	if own && k.Stored == nil && k.Schema == nil && (!ok || len(sub.WrittenFields) == 0) {
		out.zero = reflect.ValueOf(k.New()).Elem()
		out.shape = t.shape(all, k, slices.Concat(resetBy(k, name), untracked))
	}
	return out, nil
}

// shape returns the kind's shape without some fields, or nil for a type that is left to the library.
func (t *Tracker) shape(all *schemas, k *registry.Kind, without []string) *shape {
	t.compiling.Lock()
	defer t.compiling.Unlock()
	c := compiler{schema: &all.parser.Schema, known: maps.Clone(t.shapes)}
	out, err := c.compile(reflect.TypeOf(k.New()).Elem(), all.names[k.GVK], without)
	if err != nil {
		return nil // This also discards the partly built shapes.
	}
	t.shapes = c.known
	return out
}

// versions returns all versions of k, or nil if it has only one.
func (t *Tracker) versions(k *registry.Kind) []*registry.Kind {
	if k.Schema != nil {
		return k.Versions
	}
	var out []*registry.Kind
	for _, other := range t.all {
		if other.StoreResource() == k.StoreResource() {
			out = append(out, other)
		}
	}
	if len(out) == 1 {
		return nil
	}
	return out
}

// Update sets obj's managed fields after manager changed live to obj, other than by apply.
// live is nil for a new object. Both are in the stored version; k is the client's version.
// Managed fields that the client sent are treated as in Kubernetes. If an error occurs the
// fields stay as they were: no write fails because of them.
func (t *Tracker) Update(k *registry.Kind, sub string, live, obj registry.Object, manager string, now time.Time) {
	known, err := t.of(k, sub)
	if err != nil {
		keep(live, obj)
		return
	}
	if known.shape != nil {
		d := t.differs.Get().(*differ)
		done := known.walk(d, live, obj, manager, now)
		d.needsLibrary = false
		d.reset()
		t.differs.Put(d)
		if done {
			return
		}
	}
	if live == nil {
		live = known.empty()
	}
	// UpdateNoErrors would log the error, which for an invalid custom resource lists every invalid value.
	if _, err := known.library.Update(live, obj, manager); err != nil {
		keep(live, obj)
	}
}

// keep leaves the managed fields as they are.
func keep(live, obj registry.Object) {
	obj.SetManagedFields(nil)
	if live != nil {
		obj.SetManagedFields(live.GetManagedFields())
	}
}

// Apply merges a configuration of version k into live, which is in the stored version or nil
// for a new object, and returns the object to store. If other managers own a field with
// another value, that is a conflict error, or force takes the field from them.
// convert is for kinds with a Conversion.
func (t *Tracker) Apply(k *registry.Kind, sub string, live registry.Object, configuration *unstructured.Unstructured, manager string, force bool, convert Convert) (registry.Object, error) {
	known, err := t.of(k, sub)
	if err != nil {
		return nil, err
	}
	library, failed := known.library, new(failure)
	if k.Conversion != nil {
		if library, err = known.with(failed.note(lossless(convert))); err != nil {
			return nil, err
		}
	}
	untracked := live != nil && len(live.GetManagedFields()) == 0
	if live == nil {
		live = known.empty()
	}
	merged, err := library.Apply(live, configuration, manager, force)
	if failed.err != nil {
		return nil, failed.err
	}
	if err != nil {
		return nil, err //nolint:wrapcheck // the library's words are what clients know
	}
	out := merged.(registry.Object)
	if untracked && !slices.ContainsFunc(out.GetManagedFields(), applied) {
		// The configuration sets no fields: that of a namespace often has only a name. The
		// library would add the manager before-first-apply, and so change the object when
		// it is applied again.
		out.SetManagedFields(nil)
	}
	return out, nil
}

func applied(e metav1.ManagedFieldsEntry) bool {
	return e.Operation == metav1.ManagedFieldsOperationApply
}
