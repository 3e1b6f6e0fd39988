package pod

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podstate"
)

// Used is a pod's resource usage.
type Used struct {
	runtime.Usage
	// Containers has the running containers, by name.
	Containers map[string]runtime.Usage
	Disk       Disk
}

// Evictable returns the pods that may be evicted: those that are pending or running, and not critical.
func (m *Manager) Evictable() []*corev1.Pod {
	var out []*corev1.Pod
	for _, w := range m.evictable() {
		if pod := w.latest(); pod != nil {
			out = append(out, pod)
		}
	}
	return out
}

// Measure returns a pod's disk usage, which can be slow, if disk is set, and its other usage otherwise. It is
// safe for concurrent use.
func (m *Manager) Measure(ctx context.Context, pod *corev1.Pod, disk bool) (Used, error) {
	w := m.lookUp(string(pod.UID))
	if w == nil {
		return Used{}, runtime.ErrNotFound
	}
	if disk {
		d, err := w.disk(ctx, pod, true)
		return Used{Disk: d}, err
	}
	whole, each, err := m.cfg.Runtime.Usage(ctx, w.UID)
	if err != nil {
		return Used{}, err
	}
	state, err := m.cfg.Runtime.Pod(ctx, w.UID)
	used := Used{Usage: whole, Containers: map[string]runtime.Usage{}}
	for _, c := range state.Containers {
		if one, runs := each[c.ID]; runs {
			used.Containers[c.Name] = one
		}
	}
	return used, err
}

func (m *Manager) lookUp(uid string) *worker {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.workers[uid]
}

// How long Evict waits, and how often it polls.
const (
	evictionTimeout      = 30 * time.Second
	evictionPollInterval = time.Second
)

// Evict evicts a pod. It returns when the pod's final status is stored and its volumes are removed, or 30
// seconds after its grace period. Returning earlier would make the node appear to need another eviction.
func (m *Manager) Evict(ctx context.Context, uid string, e Eviction) error {
	w := m.lookUp(uid)
	if w == nil {
		return nil
	}
	w.evict(e)
	for deadline := time.Now().Add(e.Grace + evictionTimeout); time.Now().Before(deadline); {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(evictionPollInterval):
		}
		if pod := w.latest(); pod == nil || podstate.Terminal(pod) && w.finished.Load() || m.lookUp(uid) != w {
			return nil
		}
	}
	return nil
}

// RemoveDeadContainers removes the dead containers of all pods. It waits for at most 30 seconds, because a
// worker may be busy.
func (m *Manager) RemoveDeadContainers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, evictionTimeout)
	defer cancel()
	var all []chan struct{}
	m.mu.Lock()
	for _, w := range m.workers {
		if done := w.requestCleanup(); done != nil {
			all = append(all, done)
		}
	}
	m.mu.Unlock()
	for _, done := range all {
		select {
		case <-ctx.Done():
			return
		case <-done:
		}
	}
}

// requestCleanup returns a channel that is closed when the worker has removed its dead containers, or nil if
// the pod is terminating.
func (w *worker) requestCleanup() chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.gone || w.spec == nil || w.spec.DeletionTimestamp != nil {
		return nil
	}
	if w.cleanupDone == nil {
		w.cleanupDone = make(chan struct{})
	}
	w.poke()
	return w.cleanupDone
}

// removeDeadContainers removes, on request, all containers of a terminated pod, and all but the latest
// instances of other pods. As in Kubernetes, their logs are deleted and their statuses are kept.
func (w *worker) removeDeadContainers(ctx context.Context, pod *corev1.Pod) error {
	w.mu.Lock()
	asked := w.cleanupDone
	w.cleanupDone = nil
	w.mu.Unlock()
	if asked == nil {
		return nil
	}
	defer close(asked)
	latest, over := w.state.Latest(), podstate.Terminal(pod)
	for _, c := range w.state.Containers {
		if c.State != runtime.Exited || w.state.Missing(c) != nil || !over && c.Attempt == latest[c.Name].Attempt {
			continue
		}
		if err := w.removeContainer(ctx, c.ID); err != nil {
			return err
		}
	}
	return w.state.Refresh(ctx)
}
