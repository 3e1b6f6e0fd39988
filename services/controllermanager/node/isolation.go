package node

import (
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
)

const (
	// gossipGrace is how long a node that gossip reports alive may be unresponsive before it is probed
	// indirectly. Gossip reports a failure within two seconds.
	gossipGrace = 10 * time.Second
	// isolationTimeout is how long most nodes may be unreachable before the leader steps down. Its view of
	// gossip soon becomes wrong too.
	isolationTimeout = 5 * time.Second
	// stepDownInterval is the minimum time between step-downs, since there may be no other server.
	stepDownInterval = 10 * time.Minute
)

// ErrIsolated means that this server cannot reach most nodes, although gossip reports them alive.
var ErrIsolated = errors.New("this server cannot reach most nodes, although gossip reports them alive: check this server's network")

// WithLiveness makes the monitor trust gossip while it cannot reach most nodes itself. Otherwise one server's
// network failure would remove all endpoints from every Service.
func (m *Monitor) WithLiveness(r *Liveness) *Monitor {
	m.liveness = r
	return m
}

// deferToGossip reports whether to ignore a failed probe for now, because the node was ready and gossip
// reports it alive.
func (m *Monitor) deferToGossip(name string, since, now time.Time) bool {
	if n, ok := m.nodes.Get("", name); !ok || readiness(n) != corev1.ConditionTrue || !m.liveness.isAlive(name) {
		return false
	}
	isolated := m.isolated()
	if isolated && now.Sub(since) >= isolationTimeout {
		m.stepDown(now)
	}
	return isolated || now.Sub(since) < gossipGrace
}

// isolated reports whether so many nodes are unresponsive that this server is probably at fault.
func (m *Monitor) isolated() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	silent, all := len(m.silent), len(m.targets)
	return silent == all || (silent >= disruptedNodes && silent*100 >= disruptedPercent*all)
}

// stepDown stops Run, so that another server can take over.
func (m *Monitor) stepDown(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.steppedDown.IsZero() || now.Sub(m.steppedDown) >= stepDownInterval {
		m.steppedDown = now
		m.stepDownSignal <- struct{}{}
	}
}

// backdateOutage dates a node's outage from gossip's failure report, once one probe attempt has failed. A
// leader elected because of that failure then need not wait for the whole grace period again.
func (m *Monitor) backdateOutage(name string) {
	if at, failed := m.liveness.since(name); failed && !m.isolated() {
		m.outages.note(name, true, at)
	}
}

// note tracks the set of unresponsive nodes.
func (m *Monitor) note(name string, silent bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if silent {
		m.silent[name] = struct{}{}
	} else {
		delete(m.silent, name)
	}
}
