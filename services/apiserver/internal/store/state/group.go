package state

import (
	"encoding/binary"
	"iter"
	"math"
	"strings"

	"k8s.io/utils/third_party/forked/golang/btree"
)

// A group computes the common prefix of its names at prefixAfter entries, and again whenever it has grown by
// the factor prefixGrowth.
const prefixAfter, prefixGrowth = 64, 4

// outliers is how many names at each end of a group need not have its prefix.
const outliers = 8

// group holds a resource's entries in one namespace, or those without a namespace. Empty groups are removed.
// The group without a namespace also counts the entries of all others.
type group struct {
	space  *Space
	count  int // of entries; of the whole resource if the namespace is empty
	items  tree[item]
	prefix string // common prefix that hints skip
	chosen int    // number of entries when prefix was computed
}

// item is an entry with a hint: eight bytes of its name. Searches compare the hints, which are contiguous in
// memory, and so avoid a cache miss per entry.
type item struct {
	hint uint64
	*Entry
}

func byHint(a, b item) bool {
	if a.hint != b.hint {
		return a.hint < b.hint
	}
	// A hint that ends with padding holds the whole name, so the names are equal and need not be read.
	whole := a.hint != 0 && byte(a.hint) == 0
	return !whole && a.Key.Name < b.Key.Name
}

func newGroup(resource, namespace string) *group {
	return &group{space: newSpace(resource, namespace), items: newTree(byHint)}
}

// copy returns a modifiable copy of the group with the given items.
func (g *group) copy(items tree[item]) *group {
	changed := *g
	changed.items = items
	return &changed
}

// item returns the tree item for an entry.
func (g *group) item(e *Entry) item { return item{hint(e.Key.Name, g.prefix), e} }

// hint maps a name to a number that preserves the order of names: the bytes after the prefix, or the minimum
// or maximum for a name without the prefix.
func hint(name, prefix string) uint64 {
	switch {
	case strings.HasPrefix(name, prefix):
		var first [8]byte
		// Only a search key can have a zero byte, which must not pass for padding.
		copy(first[:], name[len(prefix):])
		if first[7] == 0 && strings.IndexByte(name, 0) >= 0 {
			first[7] = 1
		}
		return binary.BigEndian.Uint64(first[:])
	case name < prefix:
		return 0
	}
	return math.MaxUint64
}

func (g *group) get(name string) (*Entry, bool) {
	p := probes.Get().(*probe)
	defer p.release()
	p.entry.Key.Name = name
	found, ok := open(g.items).Get(g.item(&p.entry))
	return found.Entry, ok
}

// put stores an entry and returns the one that it replaces, nil if there is none.
func (g *group) put(e *Entry) *Entry {
	prev, replaced := open(g.items).ReplaceOrInsert(g.item(e))
	if !replaced && open(g.items).Len() >= max(prefixAfter, prefixGrowth*g.chosen) {
		g.choose()
	}
	return prev.Entry
}

func (g *group) delete(e *Entry) { open(g.items).Delete(g.item(e)) }

// choose recomputes the common prefix of the names. It ignores the first and last few, because one name such as
// kube-root-ca.crt would otherwise give all the others the same hint.
func (g *group) choose() {
	g.chosen = open(g.items).Len()
	prefix := common(innerName(open(g.items).Ascend), innerName(open(g.items).Descend))
	if prefix == g.prefix {
		return
	}
	g.prefix = prefix
	old := g.items
	g.items = newTree(byHint)
	open(old).Ascend(func(i item) bool {
		open(g.items).ReplaceOrInsert(g.item(i.Entry))
		return true
	})
}

// innerName returns the name that follows the outliers in one direction.
func innerName(visit func(btree.ItemIterator[item])) (name string) {
	seen := 0
	visit(func(i item) bool {
		name, seen = i.Key.Name, seen+1
		return seen <= outliers
	})
	return name
}

// common returns the common prefix of two strings.
func common(a, b string) string {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return strings.Clone(a[:n])
}

// from yields the entries from name on.
func (g *group) from(name string) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		open(g.items).AscendGreaterOrEqual(g.item(&Entry{Key: StoredKey{Name: name}}), func(i item) bool { return yield(i.Entry) })
	}
}
