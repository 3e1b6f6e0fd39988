// Package quota shares a proxy's scarce resources among namespaces.
package quota

import "sync"

// Quota shares a resource among namespaces. The zero value is ready.
type Quota struct {
	mu          sync.Mutex
	all         int64
	byNamespace map[string]int64
}

// Take grants n units unless the namespace would then hold more than is still free of limit. One
// namespace therefore gets about half at most, and leaves some for the others.
func (q *Quota) Take(namespace string, n, limit int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if n > limit-q.all-q.byNamespace[namespace] {
		return false
	}
	if q.byNamespace == nil {
		q.byNamespace = map[string]int64{}
	}
	q.all += n
	q.byNamespace[namespace] += n
	return true
}

// Release returns units that Take has granted.
func (q *Quota) Release(namespace string, n int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.all -= n
	if q.byNamespace[namespace] == n {
		delete(q.byNamespace, namespace)
	} else {
		q.byNamespace[namespace] -= n
	}
}

// Used returns the units that all namespaces hold.
func (q *Quota) Used() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.all
}
