package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/process/wait"
)

// target is a node under probe. It has a goroutine only during a probe, because the stacks of thousands of waiting
// goroutines would take more memory than their connections.
type target struct {
	timer *time.Timer   // starts the next probe; guarded by Monitor.mu
	poke  chan struct{} // requests another probe during the current one; capacity 1
	// roundTrip is the measured round-trip time to the node, or 0.
	roundTrip atomic.Int64
	// ready is true if the agent was ready at the last conclusive probe.
	ready atomic.Bool

	// The running probe owns the remaining fields.
	due       time.Time // of this probe; zero for the first
	conn      *agentConn
	health    Health
	heartbeat heartbeat
	indirect  indirectResult
	outage    tunnelOutage
	tunnelled bool
	excused   int // consecutive failures that were blamed on this process
}

// follow probes a node until it is deleted or ctx is canceled, unless it is already being probed.
func (m *Monitor) follow(ctx context.Context, running *sync.WaitGroup, node *corev1.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	name := node.Name
	if m.targets[name] != nil || ctx.Err() != nil {
		return
	}
	t := &target{poke: make(chan struct{}, 1), conn: m.prober.agentConn(name), health: HealthOf(node)}
	m.targets[name], t.conn.hints = t, t.poke
	running.Add(1)
	t.timer = time.AfterFunc(m.firstProbeIn(node), func() {
		if node, ok := m.lookup(ctx, name); ok {
			if !t.due.IsZero() {
				m.stalls.sample(max(time.Since(t.due), 0))
			}
			m.schedule(ctx, t, m.check(ctx, node, t))
			return
		}
		t.conn.close()
		running.Done()
	})
}

// firstProbeIn spreads a new leader's first probes, because thousands of simultaneous dials would time out.
//
// After a restart, TLS handshakes would also slow down the caching of pods, which scheduling waits for. Ready nodes
// therefore wait longer, unless gossip reports them as failed. Other nodes wait only for the rate limit, because
// their eviction timers are running.
func (m *Monitor) firstProbeIn(node *corev1.Node) time.Duration {
	delay := m.firstProbes.Reserve().Delay()
	if c := readyCondition(node); c != nil && c.Status == corev1.ConditionTrue && !m.pods.HasSynced() {
		delay += min(time.Duration(m.nodes.Len())*intervalPerNode, maxHealthyInterval)
	}
	return delay
}

// lookup returns the node, or drops its target when there is none any more. Both
// happen under the lock, so that a node that comes back is followed again.
func (m *Monitor) lookup(ctx context.Context, name string) (*corev1.Node, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	node, ok := m.nodes.Get("", name)
	if !ok || ctx.Err() != nil {
		delete(m.targets, name)
		delete(m.silent, name)
		m.outages.note(name, false, time.Now())
		return nil, false
	}
	return node, true
}

// schedule ends a probe, and sets the time until the next one.
func (m *Monitor) schedule(ctx context.Context, t *target, d time.Duration) {
	critical := m.outages.maxProbeInterval(t.conn.node) <= failingInterval
	m.mu.Lock()
	defer m.mu.Unlock()
	select {
	case <-t.poke:
		d = 0
	case <-ctx.Done():
		d = 0
	default:
		if d <= failingInterval && !critical {
			d = max(d, m.retryDelay())
		}
	}
	t.due = time.Now().Add(d)
	t.timer.Reset(d)
}

// retryDelay reserves an early probe. It is never later than a regular probe would be.
func (m *Monitor) retryDelay() time.Duration {
	if m.retries.Tokens() < -retryRate*probeInterval.Seconds() {
		return wait.Spread(probeInterval)
	}
	return m.retries.Reserve().Delay()
}

// hint triggers an immediate probe of a node.
func (m *Monitor) hint(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.targets[name]; t != nil {
		t.wake()
	}
}

// dispute probes a node that was marked as not ready although its last probe succeeded. A former leader's write
// can arrive late, and fast failover can start before the next regular probe.
func (m *Monitor) dispute(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.targets[name]; t != nil && t.ready.Load() {
		t.wake()
	}
}

// wakeAll makes every target notice that its context is canceled.
func (m *Monitor) wakeAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.targets {
		t.wake()
	}
}

// wake starts a probe now, or after the current one. The caller holds Monitor.mu.
func (t *target) wake() {
	if t.timer.Stop() {
		t.timer.Reset(0)
		return
	}
	wait.Notify(t.poke)
}

// wait pauses a probe for d, until another probe is requested, or until ctx is canceled.
func (t *target) wait(ctx context.Context, d time.Duration) {
	wait.For(ctx, t.poke, d)
}
