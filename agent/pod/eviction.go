package pod

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/panics"
)

const (
	// measureInterval is how often the ephemeral storage of pods with a limit is measured, as in kubelet.
	measureInterval = 10 * time.Second
	// measureShare limits measuring to a twentieth of the time.
	measureShare = 20
)

// failure is the status reason and message of a pod that the node has failed.
type failure struct {
	reason, message string
	// rejected is true if the pod was never admitted.
	rejected bool
	// disrupts is true if the pod gets the DisruptionTarget condition.
	disrupts bool
}

// Eviction describes why and how the node evicts a pod.
type Eviction struct {
	Message string
	// Grace caps the pod's grace period.
	Grace time.Duration
	// Disrupts is true for node pressure, as opposed to a pod that exceeds its limits. Controllers then do
	// not count the eviction as the pod's failure.
	Disrupts bool
}

// immediateGrace is the grace period of hard evictions, as in kubelet.
const immediateGrace = time.Second

// watchLimits evicts pods that exceed their ephemeral storage limits. It has a dedicated goroutine, because
// measuring can be slow.
func (m *Manager) watchLimits(ctx context.Context) error {
	for wait := measureInterval; ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
		begin := time.Now()
		for _, w := range m.evictable() {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			w.enforceLimits(ctx)
		}
		wait = max(measureInterval, measureShare*time.Since(begin))
	}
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

func (w *worker) latest() *corev1.Pod {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.spec
}

// enforceLimits evicts the pod if it exceeds a storage limit. It runs concurrently with the worker.
func (w *worker) enforceLimits(ctx context.Context) {
	pod := w.latest()
	if pod == nil {
		return
	}
	message, err := w.exceeded(ctx, pod)
	if err != nil && ctx.Err() == nil {
		w.Log.Warn("measuring the pod's ephemeral storage failed", "error", err)
	}
	if message != "" {
		w.evict(Eviction{Message: message, Grace: immediateGrace})
	}
}

func (w *worker) exceeded(ctx context.Context, pod *corev1.Pod) (message string, err error) {
	defer panics.Recover(w.Log, "measuring a pod's disk", &err)
	all, some := limitsDisk(pod), false
	for i := range pod.Spec.Volumes {
		some = some || volume.HasDiskLimit(&pod.Spec.Volumes[i])
	}
	if !all && !some {
		return "", nil
	}
	used, err := w.disk(ctx, pod, all)
	return exceeded(pod, used), err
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

// evicted reports whether the pod is being evicted, and records the event once. It returns the pod with the
// eviction's grace period.
func (w *worker) evicted(pod *corev1.Pod) (*corev1.Pod, bool) {
	w.mu.Lock()
	e := w.eviction
	w.mu.Unlock()
	if e == nil {
		return pod, false
	}
	if w.failure == nil {
		w.Event(pod, corev1.EventTypeWarning, "Evicted", "%s", e.Message)
		w.failure = &failure{reason: "Evicted", message: e.Message, disrupts: e.Disrupts}
	}
	grace := min(e.Grace, podspec.GracePeriod(pod))
	pod = pod.DeepCopy()
	pod.Spec.TerminationGracePeriodSeconds = ptr.To(int64(grace / time.Second))
	return pod, true
}
