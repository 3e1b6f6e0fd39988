package pod

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podstate"
)

// Snapshot is what the node last knew about a pod. The objects are shared and never change, so two equal
// Snapshots describe the same state.
type Snapshot struct {
	Pod *corev1.Pod
	// Status is newer than Pod.Status while the servers are unreachable.
	Status *corev1.PodStatus
	// State is the pod in the runtime; nil until the worker has read it.
	State *runtime.Pod
}

// Snapshots returns the node's pods. It calls neither the runtime nor the API, and is safe for concurrent use.
func (m *Manager) Snapshots() []Snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make([]Snapshot, 0, len(m.workers))
	for _, w := range m.workers {
		w.mu.Lock()
		pod, gone := w.spec, w.gone
		w.mu.Unlock()
		if pod == nil || gone {
			continue
		}
		reported := w.reported(pod)
		if podstate.Terminal(pod) {
			reported = &pod.Status
		}
		out = append(out, Snapshot{Pod: pod, Status: reported, State: w.state.Snapshot()})
	}
	return out
}
