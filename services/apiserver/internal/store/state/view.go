package state

import "iter"

// View is the immutable state at one revision. Holding a view costs only the memory that it keeps reachable.
type View struct{ at *snapshot }

// Revision of the state. It increases by one for each changed entry.
func (v View) Revision() uint64 { return v.at.revision }

// Index of the last log entry that the view holds.
func (v View) Index() uint64 { return v.at.index }

// Get returns an entry.
func (v View) Get(key Key) (*Entry, bool) {
	g := v.at.group(key.Resource, key.Namespace)
	if g == nil {
		return nil, false
	}
	return g.get(key.Name)
}

// List yields the entries of a resource, or of one namespace of it, ordered by
// namespace and name.
func (v View) List(resource, namespace string) iter.Seq[*Entry] {
	return v.ListAfter(resource, namespace, Key{})
}

// ListAfter is like List, but starts after a key, which need not exist.
func (v View) ListAfter(resource, namespace string, after Key) iter.Seq[*Entry] {
	from := Key{Resource: resource, Namespace: namespace}
	if from.Compare(after) < 0 {
		from = after
	}
	return func(yield func(*Entry) bool) {
		open(v.at.groups).AscendGreaterOrEqual(&group{space: &Space{Resource: from.Resource, Namespace: from.Namespace}}, func(g *group) bool {
			if g.space.Resource != resource || (namespace != "" && g.space.Namespace != namespace) {
				return false
			}
			name, past := "", ""
			if g.space.Namespace == from.Namespace {
				name = from.Name
			}
			if from == after {
				past = name
			}
			for e := range g.from(name) {
				if (past == "" || e.Key.Name != past) && !yield(e) {
					return false
				}
			}
			return true
		})
	}
}

// All yields every entry, ordered by resource, namespace and name.
func (v View) All() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		open(v.at.groups).Ascend(func(g *group) bool {
			for e := range g.from("") {
				if !yield(e) {
					return false
				}
			}
			return true
		})
	}
}

// Count returns the number of entries that List yields, without iterating.
func (v View) Count(resource, namespace string) int {
	if g := v.at.group(resource, namespace); g != nil {
		return g.count
	}
	return 0
}

// Mark identifies the content of one namespace of a resource. Equal marks imply equal content, but not the
// reverse. A mark keeps that content reachable.
type Mark struct{ at *group }

// Mark returns the mark of a resource's namespace; "" is the cluster scope. It is the zero Mark if there are
// no entries.
func (v View) Mark(resource, namespace string) Mark {
	return Mark{v.at.group(resource, namespace)}
}
