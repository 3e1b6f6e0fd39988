package pod

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/predecessor"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/process/wait"
)

// predecessorPoll is how soon a waiting pod notices that a workload has adopted its predecessor.
const predecessorPoll = 10 * time.Second

// awaitsPredecessor reports whether a pod must delay its first container, because a pod that it replaces can still
// write to its data. The worker is woken when that may have changed.
func (w *worker) awaitsPredecessor(ctx context.Context, pod *corev1.Pod) (bool, error) {
	// A container that only the pod's status knows has not passed this check on this node.
	begun := slices.ContainsFunc(w.state.Containers, func(c runtime.Container) bool { return w.state.Missing(c) == nil })
	if begun || len(poddata.Of(&pod.Spec)) == 0 {
		return false, nil
	}
	if !wait.For(ctx, w.m.orphansKnown, wait.Forever) {
		return true, ctx.Err()
	}
	w.queued.Store(true) // Before the neighbors are read, so that no wakeup is lost.
	name, err := predecessor.Find(ctx, w.cfg.API, pod, w.m.neighbors(w.UID, pod.Namespace))
	switch {
	case ctx.Err() != nil:
		return true, ctx.Err()
	case err != nil:
		w.sayWhyDelayed(pod, corev1.EventTypeWarning, fmt.Sprintf("Cannot check whether another pod still writes to this pod's volumes: %v", err))
	case name != "":
		w.sayWhyDelayed(pod, corev1.EventTypeNormal, fmt.Sprintf("Waiting for the previous pod %s to stop, because it can still write to this pod's volumes", name))
	default:
		w.queued.Store(false)
		w.status.Delay = ""
		return false, nil
	}
	return true, err
}

func (w *worker) sayWhyDelayed(pod *corev1.Pod, eventType, message string) {
	if w.status.Delay != message {
		w.Event(pod, eventType, "WaitingForPredecessor", "%s", message)
	}
	w.status.Delay = message
	w.publish(pod)
}

// recordStop lets the pod's successors start. The caller has stopped the pod permanently, and refreshed its state.
func (w *worker) recordStop() {
	if !w.state.Running() && !w.stopped.Swap(true) {
		w.m.wakeQueued()
	}
}

// neighbors returns the other pods of a namespace that have not stopped, sorted by name.
func (m *Manager) neighbors(uid, namespace string) []predecessor.Neighbor {
	m.mu.Lock()
	defer m.mu.Unlock()
	var neighbors []predecessor.Neighbor
	for _, w := range m.workers {
		if w.UID == uid || w.stopped.Load() {
			continue
		}
		w.mu.Lock()
		switch {
		case w.spec != nil && w.spec.Namespace == namespace:
			neighbors = append(neighbors, predecessor.Neighbor{Name: w.spec.Name, Pod: w.spec, Gone: w.gone})
		case w.spec == nil && w.orphan.Namespace == namespace:
			neighbors = append(neighbors, predecessor.Neighbor{Name: w.orphan.Name, Gone: true})
		}
		w.mu.Unlock()
	}
	slices.SortFunc(neighbors, func(a, b predecessor.Neighbor) int { return strings.Compare(a.Name, b.Name) })
	return neighbors
}

func (m *Manager) wakeQueued() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.workers {
		if w.queued.Load() {
			w.poke()
		}
	}
}
