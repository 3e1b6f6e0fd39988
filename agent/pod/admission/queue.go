// Package admission applies kubelet's admission checks to the pods that are new on the node.
package admission

import (
	"cmp"
	"context"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/pod/allocation"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/wait"
)

// Result is kubelet's reason and message for rejecting a pod. Without a message, the pod is admitted.
type Result struct{ Reason, Message string }

func (v Result) admits() bool { return v.Message == "" }

// Config configures a Queue. The fields that pod.Config also has are described there.
type Config struct {
	Ledger *allocation.Ledger
	// Synced is closed once all pods of the node were added.
	Synced        <-chan struct{}
	AssignedPods  func() []*corev1.Pod
	Node          func(ctx context.Context, cached bool) (*corev1.Node, error)
	RejectReason  func(pod *corev1.Pod) string
	Devices       []device.Provider
	UnsafeSysctls []string
	AppArmor      bool
}

// Queue evaluates pods one at a time, the oldest first, so that the outcome does not depend on which worker is faster.
// It is safe for concurrent use.
type Queue struct {
	cfg Config
	// turn holds a value while a caller evaluates pods. It guards the tickets' results.
	turn chan struct{}

	mu      sync.Mutex
	tickets map[string]*ticket
	arrived uint64
}

type ticket struct {
	arrival uint64
	result  *Result // nil until the pod is evaluated
}

// New returns an empty Queue.
func New(cfg Config) *Queue {
	return &Queue{cfg: cfg, turn: make(chan struct{}, 1), tickets: map[string]*ticket{}}
}

// Add records the arrival of a pod.
func (q *Queue) Add(podUID string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.arrived++
	q.tickets[podUID] = &ticket{arrival: q.arrived}
}

// Remove forgets a pod that has been cleaned up.
func (q *Queue) Remove(podUID string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.tickets, podUID)
}

// candidate is a pod with its ticket, which is nil if the pod was not added.
type candidate struct {
	pod *corev1.Pod
	*ticket
}

func (q *Queue) candidate(pod *corev1.Pod) candidate {
	q.mu.Lock()
	defer q.mu.Unlock()
	return candidate{pod, q.tickets[string(pod.UID)]}
}

func byAge(a, b candidate) int {
	return cmp.Or(a.pod.CreationTimestamp.Compare(b.pod.CreationTimestamp.Time), cmp.Compare(a.arrival, b.arrival))
}

// Admit evaluates a pod that was added. For a pod that has started or has a recorded allocation, it checks only the
// sysctls, so that the pod stays admitted even if the Node has changed since.
func (q *Queue) Admit(ctx context.Context, pod *corev1.Pod, started bool) (Result, error) {
	if started || q.cfg.Ledger.Recorded(string(pod.UID)) {
		return q.cfg.checkSysctls(pod), nil
	}
	if !wait.For(ctx, q.cfg.Synced, wait.Forever) {
		return Result{}, ctx.Err()
	}
	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-ctx.Done():
		return Result{}, ctx.Err()
	}
	self := q.candidate(pod)
	if self.result != nil {
		return *self.result, nil
	}
	admitted, older := q.ahead(self)
	for _, next := range append(older, self) {
		v, err := q.cfg.evaluate(ctx, next.pod, admitted)
		if err != nil {
			return Result{}, err
		}
		next.result = &v
		if v.admits() {
			admitted = append(admitted, next.pod)
		}
	}
	return *self.result, nil
}

// ahead returns the admitted pods, and the pending pods that are older than self, oldest first. Like the
// scheduler, it ignores terminated and deleted pods.
func (q *Queue) ahead(self candidate) (admitted []*corev1.Pod, older []candidate) {
	if q.cfg.AssignedPods == nil {
		return nil, nil
	}
	for _, pod := range q.cfg.AssignedPods() {
		switch other := q.candidate(pod); {
		case other.ticket == nil || other.ticket == self.ticket || podstate.Terminal(pod):
		case other.result != nil:
			if other.result.admits() {
				admitted = append(admitted, pod)
			}
		case pod.Status.StartTime != nil || q.cfg.Ledger.Recorded(string(pod.UID)):
			admitted = append(admitted, pod)
		case pod.DeletionTimestamp == nil && byAge(other, self) < 0:
			older = append(older, other)
		}
	}
	slices.SortFunc(older, byAge)
	return admitted, older
}
