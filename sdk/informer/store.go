package informer

import (
	"bytes"
	"encoding/json"
	"maps"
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
	keys   map[string]map[objectKey]struct{}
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
	ix := &index[T]{values: values, keys: map[string]map[objectKey]struct{}{}}
	for k, obj := range s.objects {
		ix.add(k, values(obj))
	}
	s.indexes[name] = ix
}

func (ix *index[T]) add(k objectKey, values []string) {
	for _, v := range values {
		if ix.keys[v] == nil {
			ix.keys[v] = map[objectKey]struct{}{}
		}
		ix.keys[v][k] = struct{}{}
	}
}

func (ix *index[T]) drop(k objectKey, values []string) {
	for _, v := range values {
		if delete(ix.keys[v], k); len(ix.keys[v]) == 0 {
			delete(ix.keys, v)
		}
	}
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
	out := []T{}
	if len(values) == 1 {
		return s.appendObjects(out, ix.keys[values[0]])
	}
	found := map[objectKey]struct{}{}
	for _, v := range values {
		maps.Copy(found, ix.keys[v])
	}
	return s.appendObjects(out, found)
}

func (s *store[T]) appendObjects(out []T, keys map[objectKey]struct{}) []T {
	out = slices.Grow(out, len(keys))
	for k := range keys {
		out = append(out, s.objects[k])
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
			ix.drop(k, before)
			ix.add(k, now)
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
		ix.drop(k, ix.values(old))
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
