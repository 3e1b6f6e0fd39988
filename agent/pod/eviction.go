package pod

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/wait"
)

// Eviction describes why and how the node evicts a pod.
type Eviction = plan.Eviction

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

// evictable returns the workers of pods that may be evicted and are not terminating yet.
func (m *Manager) evictable() []*worker {
	m.mu.Lock()
	defer m.mu.Unlock()
	var out []*worker
	for _, w := range m.workers {
		w.mu.Lock()
		pod, going := w.spec, w.eviction != nil
		w.mu.Unlock()
		if pod != nil && !going && !podspec.Critical(pod) && !podstate.Terminal(pod) && pod.DeletionTimestamp == nil {
			out = append(out, w)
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
		d, err := m.cfg.disk(ctx, w.Scope, pod, true)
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
		if !wait.Sleep(ctx, evictionPollInterval) {
			return ctx.Err()
		}
		if pod := w.latest(); pod == nil || (podstate.Terminal(pod) && w.finished.Load()) || m.lookUp(uid) != w {
			return nil
		}
	}
	return nil
}

// evict makes the worker evict its pod. The first reason wins.
func (w *worker) evict(e Eviction) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.eviction != nil {
		return
	}
	w.eviction = &e
	if w.interrupt != nil {
		w.interrupt()
	}
	w.poke()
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
		wait.For(ctx, done, wait.Forever)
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
