package settings

import (
	"maps"
	"reflect"
	"sync"
)

// Live holds the current overrides of one process, and the failures to apply them. Its methods are safe for concurrent
// use. A nil Live has no overrides.
type Live struct {
	mutex     sync.Mutex
	overrides Overrides
	failures  map[string]string
	// changed and failed are closed and replaced at each change of the field.
	changed, failed chan struct{}
}

// NewLive returns a Live without overrides.
func NewLive() *Live {
	return &Live{failures: map[string]string{}, changed: make(chan struct{}), failed: make(chan struct{})}
}

// Get returns the current overrides, which the caller must not modify.
func (l *Live) Get() Overrides {
	if l == nil {
		return Overrides{}
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.overrides
}

// Changed returns a channel that the next change closes. Call it before Get, so that no change is missed.
func (l *Live) Changed() <-chan struct{} {
	if l == nil {
		return nil
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.changed
}

// Set replaces the overrides.
func (l *Live) Set(o Overrides) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if reflect.DeepEqual(l.overrides, o) {
		return
	}
	l.overrides = o
	close(l.changed)
	l.changed = make(chan struct{})
}

// Fail records why the process cannot apply a key's value. A nil error clears the failure. The error must contain no secret.
func (l *Live) Fail(key string, err error) {
	if l == nil {
		return
	}
	cause := ""
	if err != nil {
		cause = err.Error()
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.failures[key] == cause {
		return
	}
	l.failures[key] = cause
	if err == nil {
		delete(l.failures, key)
	}
	close(l.failed)
	l.failed = make(chan struct{})
}

// Failures returns the cause of each key's failure, and a channel that their next change closes.
func (l *Live) Failures() (map[string]string, <-chan struct{}) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return maps.Clone(l.failures), l.failed
}
