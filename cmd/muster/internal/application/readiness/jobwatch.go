package readiness

import (
	"context"
	"sync"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/musterhq/muster/sdk"
)

// jobWatch remembers a Job's last state. A Job with ttlSecondsAfterFinished may be deleted as soon as it
// finishes, between two polls.
type jobWatch struct {
	mu   sync.Mutex
	last *unstructured.Unstructured
	gone bool
}

// watchJobs starts watching the Jobs among objects. stop ends the watches and waits for them.
func (w *Waiter) watchJobs(ctx context.Context, objects []*awaited) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watches sync.WaitGroup
	for _, a := range objects {
		if a.GroupVersionKind != batchv1.SchemeGroupVersion.WithKind("Job") {
			continue
		}
		f := &jobWatch{}
		a.jobWatch = f
		events := sdk.DynamicOf(w.Client, a.GroupVersionKind).Watch(ctx, sdk.WatchOptions{
			Namespace:         a.Namespace,
			FieldSelector:     fields.OneTermEqualSelector("metadata.name", a.Name).String(),
			SendInitialEvents: true,
		})
		watches.Go(func() {
			defer events.Stop()
			for {
				batch, err := events.Next()
				if err != nil {
					return // Polling continues regardless.
				}
				f.record(batch)
			}
		})
	}
	return func() {
		cancel()
		watches.Wait()
	}
}

// record keeps the state of the last event.
func (f *jobWatch) record(events []sdk.Event[*unstructured.Unstructured]) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range events {
		if e.Type != sdk.Bookmark {
			f.last = e.Object
			f.gone = e.Type == sdk.Deleted
		}
	}
}

// evaluateDeleted evaluates a deleted object by its last known state.
func (f *jobWatch) evaluateDeleted() verdict {
	gone := failed("deleted by another client")
	if f == nil {
		return gone
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.last == nil {
		return gone
	}
	if !f.gone {
		return pending("being deleted") // The deletion event has not arrived yet.
	}
	if v := evaluate(f.last); v.state != waiting {
		return v
	}
	return gone
}
