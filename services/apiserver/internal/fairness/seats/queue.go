package seats

import (
	"container/heap"
	"maps"
)

// estimate is the assumed duration of a request until the real one is known. Most requests take less, and the
// difference is refunded.
const estimate = 1e-3 // seconds

// A queue orders requests by start-time fair queuing (Goyal et al., 1996). Each flow has a virtual clock that
// advances by the seat-seconds it used, and the flow with the earliest clock is next. The queue has no lock,
// real clock or goroutine.
type queue struct {
	flows     map[Flow]*flow
	order     order   // flows with waiters, by their clocks
	virtual   float64 // the clock of the flow that was served last, in seat-seconds
	length    int
	limit     int // waiters
	flowLimit int // of one flow
}

// flow is the state of a Flow while it has waiters or its clock is ahead.
type flow struct {
	name    Flow
	clock   float64
	waiting []*waiter // oldest first
	place   int       // index in order; -1 without waiters
}

// waiter is one request in the queue.
type waiter struct {
	flow  *flow // nil once dequeued
	width int64
	ready chan bool // receives true when dispatched, or false when evicted
}

func newQueue() *queue { return &queue{flows: map[Flow]*flow{}} }

func (q *queue) flow(name Flow) *flow {
	f := q.flows[name]
	if f == nil {
		q.sweep()
		f = &flow{name: name, clock: q.virtual, place: -1}
		q.flows[name] = f
	}
	return f
}

// sweep deletes idle flows whose clocks are not ahead.
func (q *queue) sweep() {
	if len(q.flows) < 2*len(q.order)+64 {
		return
	}
	maps.DeleteFunc(q.flows, func(_ Flow, f *flow) bool { return f.place < 0 && f.clock <= q.virtual })
}

// push enqueues a request. If the queue is full, it evicts and returns the last waiter of the longest flow,
// which is w itself if that flow is its own.
func (q *queue) push(name Flow, w *waiter) (out *waiter) {
	if q.limit == 0 {
		return w
	}
	f := q.flow(name)
	if len(f.waiting) >= q.flowLimit {
		return w
	}
	if q.length >= q.limit {
		longest := q.longest()
		if longest == nil || len(longest.waiting) <= len(f.waiting)+1 {
			return w
		}
		out = longest.waiting[len(longest.waiting)-1]
		q.remove(out)
	}
	w.flow = f
	f.waiting = append(f.waiting, w)
	q.length++
	if f.place < 0 {
		f.clock = max(f.clock, q.virtual)
		heap.Push(&q.order, f)
	}
	return out
}

func (q *queue) longest() *flow {
	var found *flow
	for _, f := range q.order {
		if found == nil || len(f.waiting) > len(found.waiting) {
			found = f
		}
	}
	return found
}

// narrow caps the width of all waiters.
func (q *queue) narrow(maxWidth int64) {
	for _, f := range q.order {
		for _, w := range f.waiting {
			w.width = min(w.width, maxWidth)
		}
	}
}

// next returns the request to dispatch next, or nil.
func (q *queue) next() *waiter {
	if len(q.order) == 0 {
		return nil
	}
	return q.order[0].waiting[0]
}

// pop dequeues the next request and charges its flow the estimate.
func (q *queue) pop() *waiter {
	w := q.next()
	q.virtual = max(q.virtual, w.flow.clock)
	w.flow.clock += float64(w.width) * estimate
	q.remove(w)
	return w
}

// remove removes a request from any position.
func (q *queue) remove(w *waiter) {
	f := w.flow
	for i, other := range f.waiting {
		if other == w {
			f.waiting = append(f.waiting[:i], f.waiting[i+1:]...)
			break
		}
	}
	w.flow = nil
	q.length--
	if len(f.waiting) > 0 {
		heap.Fix(&q.order, f.place)
	} else {
		heap.Remove(&q.order, f.place)
	}
	if q.length == 0 { // An empty queue keeps no history.
		clear(q.flows)
		q.virtual = 0
	}
}

// charge corrects a flow's clock once a request's real duration is known.
func (q *queue) charge(name Flow, seats int64, seconds float64) {
	if q.length == 0 {
		return
	}
	f := q.flow(name)
	f.clock += float64(seats) * (seconds - estimate)
	if f.place >= 0 {
		heap.Fix(&q.order, f.place)
	}
}

// order is a heap of flows.
type order []*flow

func (o order) Len() int           { return len(o) }
func (o order) Less(i, j int) bool { return o[i].clock < o[j].clock }
func (o order) Swap(i, j int) {
	o[i], o[j] = o[j], o[i]
	o[i].place, o[j].place = i, j
}

func (o *order) Push(x any) {
	f := x.(*flow)
	f.place = len(*o)
	*o = append(*o, f)
}

func (o *order) Pop() any {
	last := len(*o) - 1
	f := (*o)[last]
	(*o)[last] = nil
	*o = (*o)[:last]
	f.place = -1
	return f
}
