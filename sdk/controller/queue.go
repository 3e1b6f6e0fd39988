package controller

import (
	"sync"

	"k8s.io/client-go/util/workqueue"

	"github.com/musterhq/muster/internal/process/fair"
)

// fairOrder is the storage of a work queue in which namespaces take turns.
type fairOrder struct {
	mu    sync.Mutex
	queue fair.Queue[Request]
}

// newQueue returns a work queue and its storage. A worker must call finish before Done, and then Get: the work queue
// wakes no other worker for a key that finish has made ready.
func newQueue(cfg RunnerConfig) (workqueue.TypedRateLimitingInterface[Request], *fairOrder) {
	order := &fairOrder{queue: fair.Queue[Request]{Shared: cfg.Workers, Spare: cfg.SpareWorkers}}
	plain := workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[Request]{Queue: order})
	delaying := workqueue.NewTypedDelayingQueueWithConfig(workqueue.TypedDelayingQueueConfig[Request]{Queue: plain})
	backoff := workqueue.NewTypedItemExponentialFailureRateLimiter[Request](cfg.BaseDelay, cfg.MaxDelay)
	config := workqueue.TypedRateLimitingQueueConfig[Request]{DelayingQueue: delaying}
	return workqueue.NewTypedRateLimitingQueueWithConfig(backoff, config), order
}

func (o *fairOrder) Touch(Request) {}

func (o *fairOrder) Push(req Request) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queue.Push(req.Namespace, req)
}

// Len is 0 while no key may run, which makes Get wait.
func (o *fairOrder) Len() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.queue.Ready() {
		return 0
	}
	return o.queue.Len()
}

func (o *fairOrder) Pop() Request {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.queue.Pop()
}

func (o *fairOrder) finish(req Request) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queue.Done(req.Namespace)
}

func (o *fairOrder) waiting() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.queue.Len()
}
