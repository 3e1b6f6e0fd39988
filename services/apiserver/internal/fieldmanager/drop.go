package fieldmanager

import (
	"slices"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Drop forgets kinds that are no longer served, or that were compiled for a single transaction.
func (t *Tracker) Drop(kinds []*registry.Kind) {
	t.kinds.Range(func(key, _ any) bool {
		k := key.(kindKey).kind
		if slices.ContainsFunc(kinds, func(made *registry.Kind) bool {
			return made == k || (made.Stored != nil && made.Stored.Kind == k) || slices.Contains(made.Versions, k)
		}) {
			t.kinds.Delete(key)
		}
		return true
	})
}
