package pressure

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/internal/model/nodefault"
	"github.com/musterhq/muster/internal/process/wait"
)

// observeTimeout bounds how long an observation waits for the container runtime.
const observeTimeout = time.Second

// Monitor tracks the node's pressure conditions. It is safe for concurrent use.
type Monitor struct {
	settings                Settings
	observe                 func(context.Context) (Observations, error)
	changed, warningChanged chan struct{}
	// podMemory is set by LimitPods.
	podMemory atomic.Pointer[func() (left int64, err error)]

	mu      sync.Mutex
	tracker tracker
	state   node.Pressure
	warning nodefault.Fault
}

// NewMonitor validates the settings. observe is called for each sample.
func NewMonitor(settings Settings, observe func(context.Context) (Observations, error)) (*Monitor, error) {
	thresholds, err := settings.Thresholds()
	if err != nil {
		return nil, err
	}
	return &Monitor{settings: settings, observe: observe, changed: make(chan struct{}, 1), warningChanged: make(chan struct{}, 1), tracker: tracker{
		thresholds: thresholds, transition: cmp.Or(settings.TransitionPeriod, DefaultTransitionPeriod),
	}}, nil
}

// Thresholds returns the amounts of a node's capacity that pods cannot use without being evicted
// immediately.
func (m *Monitor) Thresholds(capacity corev1.ResourceList) corev1.ResourceList {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := corev1.ResourceList{}
	for _, t := range m.tracker.thresholds {
		if name := t.Signal.Resource(); t.hard() && (t.Signal == Memory || t.Signal == NodeDisk) {
			all := capacity[name]
			out[name] = *resource.NewQuantity(t.Below.Of(all.Value()), resource.BinarySI)
		}
	}
	return out
}

// LimitPods enforces reserved memory. The memory thresholds also apply to what remains of limit
// after the pods' working set, which used returns. If used fails, as before the first pod, only the
// machine's memory counts.
func (m *Monitor) LimitPods(limit int64, used func() (int64, error)) {
	left := func() (int64, error) {
		n, err := used()
		return limit - n, err
	}
	m.podMemory.Store(&left)
}

// Measure samples the node's resources and returns its pressure conditions.
func (m *Monitor) Measure() (node.Pressure, error) {
	state, _, _, err := m.sample(context.Background())
	return state, err
}

func (m *Monitor) sample(ctx context.Context) (state node.Pressure, due []Threshold, observed Observations, err error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	if observed, err = m.observe(ctx); err != nil {
		return state, nil, observed, err
	}
	if o, known := observed.Signals[Memory]; known && m.podMemory.Load() != nil {
		if left, err := (*m.podMemory.Load())(); err == nil && left < o.Available {
			observed.Signals = maps.Clone(observed.Signals)
			observed.Signals[Memory] = Observation{left, o.Capacity}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	state, due = m.tracker.evaluate(observed, time.Now())
	if state != m.state {
		wait.Notify(m.changed)
	}
	m.state = state
	if now := warning(m.tracker.thresholds, observed, m.warning); now != m.warning {
		m.warning = now
		wait.Notify(m.warningChanged)
	}
	return state, due, observed, nil
}

// Changed is signalled when a sample changes the conditions. It has one receiver, which must update the Node
// promptly, because the node rejects pods from that sample on.
func (m *Monitor) Changed() <-chan struct{} { return m.changed }

// Warning returns the condition DiskLow as of the last sample.
func (m *Monitor) Warning() nodefault.Fault {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.warning
}

// WarningChanged is signalled when the result of Warning changes. It has one receiver.
func (m *Monitor) WarningChanged() <-chan struct{} { return m.warningChanged }

// RejectReason returns kubelet's message for rejecting a new pod under pressure, or "". Under memory pressure
// alone, only BestEffort pods without a toleration are rejected.
func (m *Monitor) RejectReason(pod *corev1.Pod) string {
	m.mu.Lock()
	state := m.state
	m.mu.Unlock()
	return rejectReason(state, pod)
}
