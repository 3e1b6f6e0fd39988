package view

import (
	"sync"
	"time"
)

// linger is how long shared state outlives its last user. A client opens a new stream whenever it scrolls or
// navigates.
const linger = 30 * time.Second

// shared holds values that exist only while they are in use. The zero value is ready to use.
type shared[V any] struct {
	mu     sync.Mutex
	values map[string]*held[V]
}

type held[V any] struct {
	value   V
	holders int
	expiry  *time.Timer
}

// hold returns the value of a key, which starts as the zero value, and its number of holders.
func (s *shared[V]) hold(key string) (value *V, holders int, release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.values[key]
	if h == nil {
		if s.values == nil {
			s.values = map[string]*held[V]{}
		}
		h = &held[V]{}
		h.expiry = time.AfterFunc(linger, func() { s.expire(key, h) })
		s.values[key] = h
	}
	h.holders++
	return &h.value, h.holders, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		h.holders--
		h.expiry.Reset(linger)
	}
}

func (s *shared[V]) expire(key string, h *held[V]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.holders == 0 && s.values[key] == h {
		delete(s.values, key)
	}
}
