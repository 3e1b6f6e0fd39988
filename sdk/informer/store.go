package informer

import (
	"bytes"
	"encoding/json"
	"slices"
	"sync"

	"github.com/musterhq/muster/sdk"
)

type objectKey struct{ namespace, name string }

func keyOf(obj sdk.AnyObject) objectKey { return objectKey{obj.GetNamespace(), obj.GetName()} }

// store holds objects by name and by index. Any goroutine may read it; writers hold the informer's dispatch
// lock.
type store struct {
	mu      sync.RWMutex
	objects map[objectKey]sdk.AnyObject
	indexes map[string]*index
	encoded map[objectKey][]byte // nil unless mutations are tracked
}

type index struct {
	values func(sdk.AnyObject) []string
	keys   keySets
}

func newStore(track bool) *store {
	s := &store{objects: map[objectKey]sdk.AnyObject{}, indexes: map[string]*index{}}
	if track {
		s.encoded = map[objectKey][]byte{}
	}
	return s
}

func (s *store) addIndex(name string, values func(sdk.AnyObject) []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.indexes[name] != nil {
		return
	}
	ix := &index{values: values, keys: keySets{}}
	for k, obj := range s.objects {
		ix.keys.add(k, values(obj))
	}
	s.indexes[name] = ix
}

// get returns nil if the object is not cached.
func (s *store) get(namespace, name string) sdk.AnyObject {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.objects[objectKey{namespace, name}]
}

// query selects all objects, or those that have one of the values in an index.
type query struct {
	all    bool
	index  string
	values []string
}

// read calls reserve with an estimate of the number of selected objects, and then add once for each object. For an
// unknown index, it calls neither. Both run under the store's lock.
func (s *store) read(q query, reserve func(int), add func(sdk.AnyObject)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if q.all {
		reserve(len(s.objects))
		for _, obj := range s.objects {
			add(obj)
		}
		return
	}
	ix := s.indexes[q.index]
	if ix == nil {
		return
	}
	if len(q.values) == 1 {
		reserve(len(ix.keys[q.values[0]].many))
		ix.keys.each(q.values[0], func(k objectKey) { add(s.objects[k]) })
		return
	}
	reserve(0)
	found := map[objectKey]bool{}
	for _, v := range q.values {
		ix.keys.each(v, func(k objectKey) {
			if !found[k] {
				found[k] = true
				add(s.objects[k])
			}
		})
	}
}

func (s *store) indexed(name string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.indexes[name] != nil
}

func (s *store) len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.objects)
}

// reserve allocates capacity for n objects if the store is empty.
func (s *store) reserve(n int) (empty bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	empty = len(s.objects) == 0
	if empty {
		s.objects = make(map[objectKey]sdk.AnyObject, n)
	}
	return empty
}

// put stores obj and returns the previous version.
func (s *store) put(obj sdk.AnyObject) (old sdk.AnyObject) {
	k := keyOf(obj)
	s.mu.Lock()
	defer s.mu.Unlock()
	old, was := s.objects[k]
	for _, ix := range s.indexes {
		var before []string
		if was {
			before = ix.values(old)
		}
		if now := ix.values(obj); !slices.Equal(before, now) {
			ix.keys.drop(k, before)
			ix.keys.add(k, now)
		}
	}
	s.objects[k] = obj
	if s.encoded != nil {
		s.encoded[k], _ = encoded(obj)
	}
	return old
}

func (s *store) remove(obj sdk.AnyObject) bool {
	k := keyOf(obj)
	s.mu.Lock()
	defer s.mu.Unlock()
	old, was := s.objects[k]
	if !was {
		return false
	}
	for _, ix := range s.indexes {
		ix.keys.drop(k, ix.values(old))
	}
	delete(s.objects, k)
	delete(s.encoded, k)
	return true
}

func (s *store) modified() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var out []string
	for k, raw := range s.encoded {
		if now, err := encoded(s.objects[k]); err != nil || !bytes.Equal(now, raw) {
			out = append(out, k.namespace+"/"+k.name)
		}
	}
	slices.Sort(out)
	return out
}

// encoded serializes an object for mutation detection.
func encoded(obj sdk.AnyObject) ([]byte, error) {
	if m, ok := obj.(sdk.Marshaler); ok {
		return m.Marshal()
	}
	return json.Marshal(obj)
}
