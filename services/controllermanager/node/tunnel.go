package node

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/tunnel"
)

const (
	// reconnectGrace is how long a node may be unknown to all servers, which is normal after their restart.
	reconnectGrace = 20 * time.Second
	// stoppedInterval is the time between indirect probes during agentGrace, when the machine may be shutting down.
	stoppedInterval = 2 * time.Second
)

var tunnelDown = Report{Outcome: MachineUp, Reason: "AgentNotAnswering", Message: "Other nodes can reach the machine, but its agent has no working tunnel to a server."}

// WithTunnels lets the monitor follow tunnelled nodes, through the servers that d uses.
func (m *Monitor) WithTunnels(d *tunnel.Dialer) *Monitor {
	m.tunnels = &tunnel.Watcher{TLS: d.TLS, Dial: d.Direct, Servers: d.Servers, Changed: m.hint}
	m.tunnels.Failed = func(server string, err error) {
		m.log.Warn("watching a server's tunnels failed; retrying", "server", server, "error", err)
	}
	return m
}

// tunnelOutage is what is known about a node since its tunnels entered a phase other than Connected.
type tunnelOutage struct {
	phase        tunnel.Phase
	since, asked time.Time
	// reached is true if any indirect probe has succeeded, and misses counts the failures since.
	reached bool
	misses  int
}

// due reports whether to probe the machine indirectly.
func (o *tunnelOutage) due(now time.Time) bool {
	interval := indirectMaxAge
	if now.Sub(o.since) < agentGrace {
		interval = stoppedInterval
	}
	return o.misses < indirectRounds && (o.misses > 0 || now.Sub(o.asked) >= interval)
}

// record adds the result of an indirect probe. A closed tunnel shows that the machine was up, so only a peer's
// response counts against it.
func (o *tunnelOutage) record(reached, responded bool, now time.Time) {
	o.asked = now
	if reached {
		o.reached, o.misses = true, 0
	} else if responded || o.phase != tunnel.Closed {
		o.misses++
	}
}

func (o *tunnelOutage) report(now time.Time) Report {
	if o.phase == tunnel.Closed {
		// If peers have never reached the machine, a firewall may be dropping their probes.
		if o.misses < indirectRounds || (!o.reached && now.Sub(o.since) < agentGrace) {
			return Report{Outcome: Refused}
		}
	} else if o.reached && o.misses < indirectRounds {
		return tunnelDown
	}
	return Report{Outcome: NoResponse}
}

// checkTunnel is the probe of a tunnelled node, whose heartbeats carry its status. Without heartbeats, other
// nodes determine over the pod network whether the machine runs. certain is false while the result must be ignored.
func (m *Monitor) checkTunnel(ctx context.Context, node *corev1.Node, t *target, o *tunnelOutage) (r Report, certain bool) {
	wait.Notify(m.tunnelsNeeded)
	state, now := m.tunnels.State(node.Name), time.Now()
	if state.Phase != tunnel.Absent {
		t.roundTrip.Store(int64(state.RoundTrip))
	}
	if state.Phase == tunnel.Connected {
		*o = tunnelOutage{}
		m.note(node.Name, false)
		return Report{Outcome: Responded, Ready: state.Status.Ready, Reason: state.Status.Reason, Message: state.Status.Message}, true
	}
	// The time during which no server is watched, or this process is stalled, does not count against the node.
	if o.since.IsZero() || o.phase != state.Phase || !m.tunnels.Watching() || m.stalls.last(now).After(o.since) {
		*o = tunnelOutage{phase: state.Phase, since: now}
	}
	if o.phase == tunnel.Absent && now.Sub(o.since) < reconnectGrace {
		return Report{}, false
	}
	if o.due(now) {
		reached, responded := m.askPeers(ctx, node.Name)
		o.record(reached, responded, time.Now())
		if !responded {
			t.wait(ctx, probeTimeout) // A server that was paused needs a moment to read the heartbeats.
		}
		if m.tunnels.State(node.Name).Phase != o.phase {
			m.hint(node.Name)
			return Report{}, false
		}
	}
	r = o.report(now)
	m.note(node.Name, r.Outcome == NoResponse)
	return r, true
}

// watchTunnels starts to watch the servers when the first tunnelled node appears.
func (m *Monitor) watchTunnels(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-m.tunnelsNeeded:
		m.tunnels.Run(ctx)
	}
}
