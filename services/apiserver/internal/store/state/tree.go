package state

import (
	"strings"
	"sync"

	"k8s.io/utils/third_party/forked/golang/btree"

	"github.com/musterhq/muster/internal/model/level"
)

// degree of the B-trees, whose nodes hold 17 to 35 items. A write copies its path, so larger nodes make
// writes more expensive and smaller ones make deeper trees. A split node starts with 17 items, and one
// doubling is enough for its maximum. With degree 16, it would grow from 15 to 30 and then to 60 to hold 31.
const degree = 18

// tree is a *btree.BTree[T] that holds entries, not copies of their keys. It hides that type, because every package
// that uses a Store or a View would otherwise compile the B-tree's methods again.
type tree[T any] struct{ btree any }

func newTree[T any](less func(a, b T) bool) tree[T] { return tree[T]{btree.New(degree, less)} }

// open is not a method, because a method's signature would reveal the type.
func open[T any](t tree[T]) *btree.BTree[T] { return t.btree.(*btree.BTree[T]) }

// byExpiry orders entries by expiry time.
func byExpiry(a, b *Entry) bool {
	return a.Expires < b.Expires || (a.Expires == b.Expires && a.Key.Plain().Compare(b.Key.Plain()) < 0)
}

func byGroup(a, b *group) bool {
	order := strings.Compare(a.space.Resource, b.space.Resource)
	return order < 0 || (order == 0 && a.space.Namespace < b.space.Namespace)
}

// snapshot is one version of the state. It is never modified.
type snapshot struct {
	revision uint64
	index    uint64
	count    int    // of entries
	digest   uint64 // sum of the entries' digests
	groups   tree[*group]
	due      tree[*Entry] // entries with a TTL, by expiry time

	level        uint32 // feature level
	levelVersion string // a version of Muster that supports it

	// cloning is held while a tree is cloned, which modifies it. Versions share unchanged trees, and
	// therefore this lock.
	cloning *sync.Mutex
}

func empty() *snapshot {
	return &snapshot{level: level.First, groups: newTree(byGroup), due: newTree(byExpiry), cloning: new(sync.Mutex)}
}

// group returns the entries of a namespace, nil if there are none.
func (s *snapshot) group(resource, namespace string) *group {
	p := probes.Get().(*probe)
	defer p.release()
	p.space.Resource, p.space.Namespace = resource, namespace
	g, _ := open(s.groups).Get(&p.group)
	return g
}

// probe is a pooled search key. The trees look up by a value of their item type.
type probe struct {
	entry Entry
	group group
	space Space
}

var probes = sync.Pool{New: func() any {
	p := new(probe)
	p.group.space, p.entry.Key.Space = &p.space, &p.space
	return p
}}

// release returns the probe to the pool without its key, which may alias a large message.
func (p *probe) release() {
	p.entry.Key.Name, p.space = "", Space{}
	probes.Put(p)
}

// clone returns a copy-on-write clone of a tree in constant time.
func clone[T any](s *snapshot, t tree[T]) tree[T] {
	s.cloning.Lock()
	defer s.cloning.Unlock()
	return tree[T]{open(t).Clone()}
}
