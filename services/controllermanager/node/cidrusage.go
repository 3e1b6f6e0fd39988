package node

import (
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// cidrUsage makes the check for pod CIDR exhaustion cheap. Every pod binding triggers a reconcile of its
// node, and thousands of nodes may lack a CIDR.
type cidrUsage struct {
	taken atomic.Int64 // the number of nodes with a pod CIDR

	mu     sync.Mutex
	warned map[types.UID]time.Time // the last exhaustion event of each node
}

// onChange records a node change.
func (w *cidrUsage) onChange(old, now *corev1.Node) {
	if old != nil && old.Spec.PodCIDR != "" {
		w.taken.Add(-1)
	}
	if now != nil && now.Spec.PodCIDR != "" {
		w.taken.Add(1)
	}
	if now == nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.warned, old.UID)
	}
}

// shouldWarn reports whether an exhaustion event is due for a node and, if so, records the time.
func (w *cidrUsage) shouldWarn(node types.UID, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last, ok := w.warned[node]; ok && now.Sub(last) < exhaustedInterval {
		return false
	}
	if w.warned == nil {
		w.warned = map[types.UID]time.Time{}
	}
	w.warned[node] = now
	return true
}

// hasWarned reports whether an existing node has ever had to wait for a pod CIDR.
func (w *cidrUsage) hasWarned() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.warned) > 0
}
