package metricshistory

import (
	"context"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/record"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	sampleInterval = 15 * time.Second
	// readTimeout is how long a sampler waits for a quorum.
	readTimeout = 3 * time.Second
)

// every calls f with each multiple of the interval, after a delay, until ctx ends. All servers thus use the
// same timestamps, and their copies of a series merge without duplicates.
func every(ctx context.Context, interval, delay time.Duration, f func(time.Time)) {
	for {
		next := time.Now().Add(-delay).Truncate(interval).Add(interval)
		if !wait.Sleep(ctx, time.Until(next.Add(delay))) {
			return
		}
		// After a clock step or a suspension, the current state says nothing about the planned time.
		if late := time.Since(next.Add(delay)); late >= 0 && late < interval {
			f(next)
		}
	}
}

// sample records the series of objects and of the process until ctx ends.
func (h *History) sample(ctx context.Context) {
	var objects record.Objects
	ofObjects, ofProcess := h.newSampler("objects"), h.newSampler("control plane")
	every(ctx, sampleInterval, 0, func(now time.Time) {
		ofProcess.Begin(now)
		for name, metrics := range h.config.Components {
			record.Process(h.config.Name, name, metrics, ofProcess.Add)
		}
		ofProcess.commit()
		view, ok := h.current(ctx)
		if !ok {
			return
		}
		ofObjects.Begin(now)
		if err := objects.Sample(view, ofObjects.Add); err != nil {
			h.config.Logger.Warn("sampling an object for the metrics history failed", "server", h.config.Name, "error", err)
		}
		for _, pod := range h.deletedPods(ctx) {
			// A newer namespace with the same name must not see its predecessor's workloads.
			if namespace, ok := view.Get(state.Key{Resource: "namespaces", Name: pod.Key.Namespace}); !ok || namespace.CreateRevision < pod.CreateRevision {
				record.FormerPlacement(pod, ofObjects.Add)
			}
		}
		if ofObjects.commit() {
			h.recorded.Store(view.Revision())
		}
	})
}

// deletedPods returns the pods that changed and were deleted after the last recorded placements. A node may have
// sampled them. It omits those that the state's window of events no longer has.
func (h *History) deletedPods(ctx context.Context) (pods []*state.Entry) {
	recorded := h.recorded.Load()
	watcher, err := h.config.Replica.Store().Watch("pods", "", "", recorded)
	ended, cancel := context.WithCancel(ctx)
	cancel() // Next then returns the available events without waiting for more.
	for err == nil && recorded > 0 {
		var events []state.Event
		events, err = watcher.Next(ended)
		for _, e := range events {
			if e.Entry == nil && e.Prev.ModRevision > recorded {
				pods = append(pods, e.Prev)
			}
		}
	}
	return pods
}

// current returns the cluster's state, or false without a quorum. An isolated server must not record its
// outdated state, which would contradict the other servers.
func (h *History) current(ctx context.Context) (state.View, bool) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	view, err := h.config.Replica.Read(ctx)
	return view, err == nil
}

// sampler is a batch that logs the first of consecutive failures.
type sampler struct {
	*timeseries.Batch
	history *History
	name    string
	failing bool
}

func (h *History) newSampler(name string) *sampler {
	return &sampler{Batch: h.config.Store.NewBatch(), history: h, name: name}
}

func (s *sampler) commit() bool {
	err := s.Commit()
	if err != nil && !s.failing {
		s.history.config.Logger.Warn("recording the server's metrics history failed", "server", s.history.config.Name, "series", s.name, "error", err)
	}
	s.failing = err != nil
	return err == nil
}
