// Package queue is the scheduling queue. It orders pending pods by priority, then by waiting time, and holds
// back an unschedulable pod until an event that could help it.
package queue

import (
	"cmp"
	"container/heap"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	helpers "k8s.io/component-helpers/scheduling/corev1"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/scheduler/core"
)

const (
	// maxUnschedulable is when an unschedulable pod is retried without any event, as in Kubernetes.
	maxUnschedulable = 5 * time.Minute
	// recheckDelay coalesces node changes, and limits how often all unschedulable pods are retried.
	recheckDelay = 30 * time.Second

	minBackoff = 100 * time.Millisecond
	maxBackoff = 10 * time.Second

	// wakeHistory is the number of wakes kept for pods that are in flight.
	wakeHistory = 64
)

// Item is a pending pod.
type Item struct {
	// Pod to place.
	Pod *core.Pod
	// Since is when the pod was added.
	Since time.Time
	// MinInterval is the minimum time between a pop and a retry that an event causes.
	MinInterval time.Duration
	// Reported is when this scheduler last recorded an event that says why the pod is unschedulable.
	Reported time.Time

	failures      int
	wakes         uint64    // the queue's count of wakes when it was popped
	rechecks      uint64    // likewise for rechecks
	tried         time.Time // when it was popped
	readyAt       time.Time // for the waiting heap
	unschedulable bool      // waits for a wake, not for a backoff
	where         *podHeap  // nil while popped
	index         int
	gone          bool        // deleted while popped
	changed       bool        // its spec changed while popped
	next          *corev1.Pod // its latest version, if updated while popped
}

// Queue holds the pods. Its methods may be called from any goroutine.
type Queue struct {
	mu          sync.Mutex
	items       map[types.UID]*Item
	active      podHeap
	waiting     podHeap
	wakes       uint64
	latest      [wakeHistory]func(*core.Pod) bool // the predicates of recent wakes
	rechecks    uint64
	constrained int // the number of pods with inter-pod constraints
	notify      chan struct{}
}

// New returns an empty queue.
func New() *Queue {
	return &Queue{
		items:   map[types.UID]*Item{},
		active:  podHeap{less: sooner},
		waiting: podHeap{less: func(a, b *Item) bool { return a.readyAt.Before(b.readyAt) }},
		notify:  make(chan struct{}, 1),
	}
}

// sooner orders the active heap.
func sooner(a, b *Item) bool {
	return cmp.Or(
		cmp.Compare(helpers.PodPriority(b.Pod.Object), helpers.PodPriority(a.Pod.Object)),
		a.Since.Compare(b.Since),
		cmp.Compare(a.Pod.Object.Namespace, b.Pod.Object.Namespace),
		cmp.Compare(a.Pod.Object.Name, b.Pod.Object.Name),
	) < 0
}

// Add adds or updates a pending pod.
func (q *Queue) Add(pod *corev1.Pod) {
	if q.Update(pod) {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	it := &Item{Pod: core.NewPod(pod), Since: time.Now()}
	q.items[pod.UID] = it
	if it.Pod.HasPodConstraints() {
		q.constrained++
	}
	q.activate(it)
}

// Update updates a pod, and returns false if the queue does not hold it. A change of its spec, its generated
// ResourceClaims or its labels, which other pods' constraints select, activates the pod.
func (q *Queue) Update(pod *corev1.Pod) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	it, known := q.items[pod.UID]
	if !known {
		return false
	}
	helps := !equality.Semantic.DeepEqual(it.Pod.Object.Spec, pod.Spec) || !maps.Equal(it.Pod.Object.Labels, pod.Labels) ||
		(len(pod.Spec.ResourceClaims) > 0 && !equality.Semantic.DeepEqual(it.Pod.Object.Status.ResourceClaimStatuses, pod.Status.ResourceClaimStatuses))
	switch {
	case it.where == nil:
		// The pod is in flight, and the current attempt keeps the old version.
		it.next = pod
		it.changed = it.changed || helps
	case helps:
		it.Pod = core.NewPod(pod)
		q.activate(it)
	default:
		it.Pod = core.NewPod(pod)
	}
	return true
}

// Delete removes a deleted or bound pod.
func (q *Queue) Delete(uid types.UID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if it, ok := q.items[uid]; ok {
		q.remove(it)
		it.gone = true
		delete(q.items, uid)
		if it.Pod.HasPodConstraints() {
			q.constrained--
		}
	}
}

// Pop waits for active pods and returns up to limit of them, in order. Pass each to Done, AddUnschedulable or
// Retry. Once ctx is canceled, Pop always returns nil, because another instance may be the leader.
func (q *Queue) Pop(ctx context.Context, limit int) []*Item {
	for ctx.Err() == nil {
		out, next := q.take(limit)
		if len(out) > 0 {
			return out
		}
		wait.For(ctx, q.notify, next)
	}
	return nil
}

// take returns active pods, or how long to wait for the first.
func (q *Queue) take(limit int) ([]*Item, time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	for q.waiting.Len() > 0 && !q.waiting.items[0].readyAt.After(now) {
		q.activate(q.waiting.items[0])
	}
	var out []*Item
	for q.active.Len() > 0 && len(out) < limit {
		it := q.active.items[0]
		q.remove(it)
		it.wakes, it.rechecks, it.tried = q.wakes, q.rechecks, now
		out = append(out, it)
	}
	if q.active.Len() > 0 {
		q.signal()
	}
	if q.waiting.Len() > 0 {
		return out, q.waiting.items[0].readyAt.Sub(now)
	}
	return out, maxUnschedulable
}

// PopMatching pops all matching pods, including unschedulable ones. Return them to the queue as for Pop.
// inFlight lists the matching pods that were already popped.
func (q *Queue) PopMatching(wanted func(*corev1.Pod) bool) (out []*Item, inFlight []types.UID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	for uid, it := range q.items {
		switch {
		case !wanted(it.Pod.Object):
		case it.where == nil:
			inFlight = append(inFlight, uid)
		default:
			q.remove(it)
			it.wakes, it.rechecks, it.tried = q.wakes, q.rechecks, now
			out = append(out, it)
		}
	}
	slices.SortFunc(out, func(a, b *Item) int {
		if sooner(a, b) {
			return -1
		}
		return 1
	})
	return out, inFlight
}

// Done removes a pod that was bound.
func (q *Queue) Done(it *Item) { q.Delete(it.Pod.Object.UID) }

// AddUnschedulable holds a pod back until a wake. Wakes since the pop count too, because the attempt did not
// see those changes.
func (q *Queue) AddUnschedulable(it *Item) {
	it.failures = 0
	q.Hold(it)
}

// Hold is AddUnschedulable for a pod that waits for its volumes or devices. Its backoff keeps growing if
// they fail repeatedly. It returns false if the pod was deleted from the queue meanwhile.
func (q *Queue) Hold(it *Item) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if it.gone {
		return false
	}
	changed := it.changed
	it.renew()
	switch {
	case changed:
		q.activate(it)
	case q.missed(it):
		it.unschedulable = false
		q.wait(it, max(minBackoff, it.pause()))
	case it.rechecks != q.rechecks:
		it.unschedulable = true
		q.wait(it, recheckDelay)
	default:
		it.unschedulable = true
		q.wait(it, maxUnschedulable)
	}
	return true
}

// missed reports whether a wake since the pop applies to the pod.
func (q *Queue) missed(it *Item) bool {
	if q.wakes-it.wakes > wakeHistory {
		return true // The history has overflowed.
	}
	for n := it.wakes; n < q.wakes; n++ {
		if q.latest[n%wakeHistory](it.Pod) {
			return true
		}
	}
	return false
}

// Retry requeues a pod with exponential backoff, for example after a failed binding.
func (q *Queue) Retry(it *Item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if it.gone {
		return
	}
	it.renew()
	it.failures++
	it.unschedulable = false
	q.wait(it, wait.Exponential(minBackoff, maxBackoff, it.failures-1))
}

// Wake activates the unschedulable pods for which helps returns true.
func (q *Queue) Wake(helps func(*core.Pod) bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.wake(helps)
}

// WakeAffected activates the unschedulable pods whose constraints involve the changed pods.
func (q *Queue) WakeAffected(changed ...*corev1.Pod) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.constrained == 0 && !slices.ContainsFunc(changed, core.HasRequiredAntiAffinity) {
		return
	}
	others := make([]*core.Pod, len(changed))
	for i, pod := range changed {
		others[i] = core.NewPod(pod)
	}
	q.wake(func(p *core.Pod) bool { return slices.ContainsFunc(others, p.AffectedBy) })
}

// Recheck retries all unschedulable pods within recheckDelay, to refresh the reasons in their status.
func (q *Queue) Recheck() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.rechecks++
	soon, moved := time.Now().Add(recheckDelay), false
	for _, it := range q.waiting.items {
		if it.unschedulable && it.readyAt.After(soon) {
			it.readyAt, moved = soon, true
		}
	}
	if moved {
		heap.Init(&q.waiting)
		q.signal()
	}
}

func (q *Queue) wake(helps func(*core.Pod) bool) {
	q.latest[q.wakes%wakeHistory] = helps
	q.wakes++
	var woken []*Item
	for _, it := range q.waiting.items {
		if it.unschedulable && helps(it.Pod) {
			woken = append(woken, it)
		}
	}
	for _, it := range woken {
		if pause := it.pause(); pause > 0 {
			it.unschedulable = false
			q.wait(it, pause)
			continue
		}
		q.activate(it)
	}
}

func (it *Item) pause() time.Duration {
	if it.MinInterval == 0 {
		return 0
	}
	return time.Until(it.tried.Add(it.MinInterval))
}

// Len returns the number of active and of waiting pods.
func (q *Queue) Len() (active, waiting int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.active.Len(), q.waiting.Len()
}

// renew applies an update that arrived while the pod was popped.
func (it *Item) renew() {
	if it.next != nil {
		it.Pod = core.NewPod(it.next)
	}
	it.next, it.changed = nil, false
}

func (q *Queue) activate(it *Item) {
	q.remove(it)
	it.unschedulable = false
	q.active.add(it)
	q.signal()
}

func (q *Queue) wait(it *Item, d time.Duration) {
	q.remove(it)
	it.readyAt = time.Now().Add(d)
	q.waiting.add(it)
	q.signal()
}

func (q *Queue) remove(it *Item) {
	if it.where != nil {
		heap.Remove(it.where, it.index)
	}
}

func (q *Queue) signal() { wait.Notify(q.notify) }
