package pod

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
)

// admitResult is kubelet's reason and message for rejecting a pod. Without a message, the pod is admitted.
type admitResult struct{ reason, message string }

func (v admitResult) admits() bool { return v.message == "" }

// rejected reports whether the node rejects the pod, and records the event once. A pod that has started stays
// admitted, even if the node has changed since.
func (w *worker) rejected(ctx context.Context, pod *corev1.Pod) (rejected bool, err error) {
	if w.failure != nil || w.state.Found {
		return w.failure != nil && w.failure.rejected, nil
	}
	v := w.cfg.checkSysctls(pod)
	if w.startTime(pod) == nil && !w.m.ledger.Recorded(w.UID) {
		if v, err = w.admit(ctx, pod); err != nil {
			return false, err
		}
	}
	if v.admits() {
		return false, nil
	}
	w.Event(pod, corev1.EventTypeWarning, v.reason, "%s", v.message)
	w.failure = &failure{reason: v.reason, message: "Pod was rejected: " + v.message, rejected: true}
	return true, nil
}

// pendingPod is a pod that awaits admission.
type pendingPod struct {
	pod    *corev1.Pod
	worker *worker
}

func byAge(a, b pendingPod) int {
	return cmp.Or(a.pod.CreationTimestamp.Compare(b.pod.CreationTimestamp.Time), cmp.Compare(a.worker.arrival, b.worker.arrival))
}

// admit decides whether a new pod is admitted. Pods are evaluated one at a time, the oldest first, so that
// the outcome does not depend on which worker is faster.
func (w *worker) admit(ctx context.Context, pod *corev1.Pod) (admitResult, error) {
	select {
	case <-w.m.synced:
	case <-ctx.Done():
		return admitResult{}, ctx.Err()
	}
	select {
	case w.m.admitting <- struct{}{}:
		defer func() { <-w.m.admitting }()
	case <-ctx.Done():
		return admitResult{}, ctx.Err()
	}
	if w.admitResult != nil {
		return *w.admitResult, nil
	}
	self := pendingPod{pod, w}
	admitted, older := w.m.ahead(self)
	for _, next := range append(older, self) {
		v, err := w.m.evaluate(ctx, next.pod, admitted)
		if err != nil {
			return admitResult{}, err
		}
		if next.worker.admitResult = &v; v.admits() {
			admitted = append(admitted, next.pod)
		}
	}
	return *w.admitResult, nil
}

// ahead returns the admitted pods, and the pending pods that are older than self, oldest first. Like the
// scheduler, it ignores terminated and deleted pods.
func (m *Manager) ahead(self pendingPod) (admitted []*corev1.Pod, older []pendingPod) {
	if m.cfg.AssignedPods == nil {
		return nil, nil
	}
	for _, pod := range m.cfg.AssignedPods() {
		switch w := m.lookUp(string(pod.UID)); {
		case w == nil || w == self.worker || podstate.Terminal(pod):
		case w.admitResult != nil:
			if w.admitResult.admits() {
				admitted = append(admitted, pod)
			}
		case pod.Status.StartTime != nil || m.ledger.Recorded(w.UID):
			admitted = append(admitted, pod)
		case pod.DeletionTimestamp == nil && byAge(pendingPod{pod, w}, self) < 0:
			older = append(older, pendingPod{pod, w})
		}
	}
	slices.SortFunc(older, byAge)
	return admitted, older
}
