package controller

import (
	"context"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/fair"
)

// queue is a work queue in which namespaces take turns. As in client-go's, a key is queued at most once, and one
// worker at a time has it. Most controllers are idle most of the time, so an empty queue has no goroutine.
type queue struct {
	workers sync.WaitGroup

	mu       sync.Mutex
	order    fair.Queue[Request]
	keys     map[Request]keyState
	delayed  map[Request]*delay
	process  func(Request) // nil before and after run
	starting bool          // a new worker has yet to take a key
}

type keyState uint8

const (
	absent keyState = iota
	queued
	inProgress
	addedInProgress
)

// delay is the timer that adds a key.
type delay struct {
	due   time.Time
	timer *time.Timer
}

func newQueue(cfg RunnerConfig) *queue {
	return &queue{
		order: fair.Queue[Request]{Shared: cfg.Workers, Spare: cfg.SpareWorkers},
		keys:  map[Request]keyState{}, delayed: map[Request]*delay{},
	}
}

// run processes keys until ctx ends, and then waits for the keys in progress.
func (q *queue) run(ctx context.Context, process func(Request)) {
	q.mu.Lock()
	q.process = process
	q.startWorker()
	q.mu.Unlock()

	<-ctx.Done()
	q.mu.Lock()
	q.process = nil
	for _, d := range q.delayed {
		d.timer.Stop()
	}
	q.mu.Unlock()
	q.workers.Wait()
}

func (q *queue) add(req Request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.push(req)
	q.startWorker()
}

// addAfter adds a key later. Of several delays for a key, the first to end applies.
func (q *queue) addAfter(req Request, after time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	d, old := &delay{due: time.Now().Add(after)}, q.delayed[req]
	if q.process == nil || (old != nil && !d.due.Before(old.due)) {
		return
	}
	if old != nil {
		old.timer.Stop()
	}
	q.delayed[req] = d
	d.timer = time.AfterFunc(after, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.delayed[req] == d {
			delete(q.delayed, req)
			q.push(req)
			q.startWorker()
		}
	})
}

// push queues a key, or marks it if it is in progress. The caller holds mu.
func (q *queue) push(req Request) {
	switch q.keys[req] {
	case absent:
		q.keys[req] = queued
		q.order.Push(req.Namespace, req)
	case inProgress:
		q.keys[req] = addedInProgress
	case queued, addedInProgress:
	}
}

// startWorker starts a worker if a key may run. The key stays queued until the worker runs, so that the old and the
// new version of an object usually cause one reconciliation. The caller holds mu.
func (q *queue) startWorker() {
	if q.process != nil && !q.starting && q.order.Ready() {
		q.starting = true
		q.workers.Go(q.work)
	}
}

// work processes keys while any may run.
func (q *queue) work() {
	q.mu.Lock()
	q.starting = false
	for q.process != nil && q.order.Ready() {
		req, process := q.order.Pop(), q.process
		q.keys[req] = inProgress
		q.startWorker()
		q.mu.Unlock()
		process(req)
		q.mu.Lock()
		q.order.Done(req.Namespace)
		again := q.keys[req] == addedInProgress
		delete(q.keys, req)
		if again {
			q.push(req)
		}
	}
	q.mu.Unlock()
}

func (q *queue) waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.order.Len()
}

// idle reports whether the queue runs, and no key is queued or in progress.
func (q *queue) idle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.process != nil && len(q.keys) == 0
}
