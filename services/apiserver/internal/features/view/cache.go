package view

import (
	"iter"
	"maps"
	"sync"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// cache holds the items of one resource, in the namespaces that callers have read.
type cache struct {
	mu     sync.Mutex
	groups map[string]*group // by namespace
}

// group holds the items of one namespace.
type group struct {
	mu       sync.Mutex
	kind     *registry.Kind
	revision uint64
	mark     state.Mark
	items    []*item // sorted by name; replaced, never modified
}

// lister yields the entries that a cache holds of a namespace, by name.
type lister func(view state.View, resource, namespace string) iter.Seq[*state.Entry]

// items returns the items of a namespace as of view or later. The namespace "" is the cluster scope.
func (c *cache) items(view state.View, kind *registry.Kind, namespace string, list lister) []*item {
	mark := view.Mark(kind.StoreResource(), namespace)
	if mark == (state.Mark{}) {
		return nil
	}
	g := c.group(view, kind, namespace)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.kind != kind { // The CRD has changed.
		g.kind, g.items = kind, nil
	} else if g.mark == mark || g.revision >= view.Revision() {
		return g.items
	}
	g.revision, g.mark, g.items = view.Revision(), mark, updated(g.items, view, kind, namespace, list)
	return g.items
}

func (c *cache) group(view state.View, kind *registry.Kind, namespace string) *group {
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.groups[namespace]
	if g != nil {
		return g
	}
	if c.groups == nil {
		c.groups = map[string]*group{}
	}
	if n := len(c.groups); n&(n-1) == 0 { // Drop emptied namespaces before the map doubles.
		maps.DeleteFunc(c.groups, func(namespace string, _ *group) bool {
			return view.Mark(kind.StoreResource(), namespace) == state.Mark{}
		})
	}
	g = &group{}
	c.groups[namespace] = g
	return g
}

// updated returns the items of a namespace. It reuses those in old whose entries have not changed.
func updated(old []*item, view state.View, kind *registry.Kind, namespace string, list lister) []*item {
	resource := kind.StoreResource()
	items := make([]*item, 0, view.Count(resource, namespace))
	for e := range list(view, resource, namespace) {
		for len(old) > 0 && old[0].entry != e && old[0].name <= e.Key.Name {
			old = old[1:]
		}
		if len(old) > 0 && old[0].entry == e {
			items, old = append(items, old[0]), old[1:]
			continue
		}
		it := newItem(kind, e)
		if n := len(items); n > 0 && maps.Equal(it.labels, items[n-1].labels) { // The pods of a workload are adjacent.
			it.labels = items[n-1].labels
		}
		items = append(items, it)
	}
	return items
}

// namespacesOf yields the namespaces that have entries of a resource, or "" for a cluster-scoped resource.
func namespacesOf(view state.View, resource string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := view.List(resource, ""); rest != nil; {
			entries := rest
			rest = nil
			for e := range entries {
				if yield(e.Key.Namespace) {
					rest = view.ListAfter(resource, "", state.Key{Resource: resource, Namespace: e.Key.Namespace, Name: "\xff"})
				}
				break
			}
		}
	}
}
