package informer

import (
	"bytes"
	"encoding/json"
	"slices"
	"sync"

	"github.com/musterhq/muster/sdk"
)

type objectKey struct{ namespace, name string }

func keyOf[T sdk.AnyObject](obj T) objectKey { return objectKey{obj.GetNamespace(), obj.GetName()} }

// store holds objects by name and by index. Any goroutine may read it; writers hold the informer's dispatch
// lock.
type store[T sdk.AnyObject] struct {
	mu      sync.RWMutex
	objects map[objectKey]T
	indexes map[string]*index[T]
	encoded map[objectKey][]byte // nil unless mutations are tracked
}

type index[T sdk.AnyObject] struct {
	values func(T) []string
	keys   keySets
}

func newStore[T sdk.AnyObject](track bool) *store[T] {
	s := &store[T]{objects: map[objectKey]T{}, indexes: map[string]*index[T]{}}
	if track {
		s.encoded = map[objectKey][]byte{}
	}
	return s
}

func (s *store[T]) addIndex(name string, values func(T) []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.indexes[name] != nil {
		return
	}
	ix := &index[T]{values: values, keys: keySets{}}
	for k, obj := range s.objects {
		ix.keys.add(k, values(obj))
	}
	s.indexes[name] = ix
}

func (s *store[T]) get(namespace, name string) (T, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	obj, ok := s.objects[objectKey{namespace, name}]
	return obj, ok
}

func (s *store[T]) list() []T {
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := make([]T, 0, len(s.objects))
	for _, obj := range s.objects {
		out = append(out, obj)
	}
	return out
}

func (s *store[T]) byIndex(name string, values ...string) []T {
	s.mu.RLock()
	defer s.mu.RUnlock()
	ix := s.indexes[name]
	if ix == nil {
		return nil
	}
	if len(values) == 1 {
		out := make([]T, 0, len(ix.keys[values[0]].many))
		ix.keys.each(values[0], func(k objectKey) { out = append(out, s.objects[k]) })
		return out
	}
	out, found := []T{}, map[objectKey]bool{}
	for _, v := range values {
		ix.keys.each(v, func(k objectKey) {
			if !found[k] {
				out, found[k] = append(out, s.objects[k]), true
			}
		})
	}
	return out
}

func (s *store[T]) indexed(name string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.indexes[name] != nil
}

func (s *store[T]) len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.objects)
}

// reserve allocates capacity for n objects if the store is empty.
func (s *store[T]) reserve(n int) (empty bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if empty = len(s.objects) == 0; empty {
		s.objects = make(map[objectKey]T, n)
	}
	return empty
}

// put stores obj and returns the previous version.
func (s *store[T]) put(obj T) (old T) {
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

func (s *store[T]) remove(obj T) bool {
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

func (s *store[T]) modified() []string {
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
