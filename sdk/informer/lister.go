package informer

import (
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/sdk"
)

// Lister reads an Informer's cache, in one namespace or in all. Returned objects are shared and must not be
// modified. Returned slices belong to the caller and are in no particular order.
type Lister[T sdk.AnyObject] struct {
	store     *store
	namespace string
}

// Lister returns a Lister for a namespace, or for all namespaces if namespace is empty. To avoid scanning
// other namespaces, add [ByNamespace] as the index [NamespaceIndex].
func (i *Informer[T]) Lister(namespace string) Lister[T] {
	return Lister[T]{store: i.cache.store, namespace: namespace}
}

// NamespaceIndex is the name of the index that a namespaced Lister uses.
const NamespaceIndex = "namespace"

// ByNamespace is the index function for [NamespaceIndex].
func ByNamespace[T sdk.AnyObject](obj T) []string { return []string{obj.GetNamespace()} }

// Get returns an object in the Lister's namespace. A Lister for all namespaces finds only cluster-scoped
// objects.
func (l Lister[T]) Get(name string) (T, bool) {
	obj, ok := l.store.get(l.namespace, name).(T)
	return obj, ok
}

// List returns the objects that match selector. A nil selector matches all.
func (l Lister[T]) List(selector labels.Selector) []T {
	var objects []T
	if l.namespace != "" && l.store.indexed(NamespaceIndex) {
		objects = read[T](l.store, query{index: NamespaceIndex, values: []string{l.namespace}})
	} else {
		objects = read[T](l.store, query{all: true})
	}
	out := objects[:0]
	for _, obj := range objects {
		if (l.namespace == "" || obj.GetNamespace() == l.namespace) && (selector == nil || selector.Matches(labels.Set(obj.GetLabels()))) {
			out = append(out, obj)
		}
	}
	return out
}
