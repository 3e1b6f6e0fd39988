package dirimage

import "slices"

// Records reports whether a reference is that of a tree's image. It does not need the registry.
func (s *Store) Records(name string, tree *Tree, reference string) bool {
	return slices.ContainsFunc(s.receiptsOf(name, tree), func(r receipt) bool { return r.get(keyReference) == reference })
}
