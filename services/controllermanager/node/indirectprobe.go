package node

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/jitter"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/transport/rtt"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

const (
	// indirectProbers is how many other nodes probe an unresponsive node.
	indirectProbers = 3
	// indirectTimeout exceeds the time that an agent needs for its probe.
	indirectTimeout = 1200 * time.Millisecond
	// indirectRounds limits the attempts for a node that its peers cannot reach either. There may be
	// thousands of such nodes.
	indirectRounds = 3
	// indirectMaxAge is how long a successful indirect probe stays valid.
	indirectMaxAge = 10 * time.Second
	// probeAllInterval is the minimum time between two rounds of probeAll.
	probeAllInterval = 5 * time.Second
	// probeAllJitter spreads out the probes of thousands of nodes.
	probeAllJitter = time.Second
)

// The reports for nodes that are unresponsive but running.
var (
	outOfReach = Report{Outcome: MachineUp, Reason: "OutOfReach", Message: "Other nodes can reach the machine, but the controller manager cannot."}
	agentHung  = Report{Outcome: MachineUp, Reason: "AgentNotAnswering", Message: "The machine accepts connections, but the node's agent does not respond."}
)

// indirectResult is the state of the indirect probes of an unresponsive node.
type indirectResult struct {
	since  time.Time // when it stopped responding
	judged bool      // the failure has taken effect
	rounds int
	at     time.Time
	found  Report
}

// confirmFailure probes an unresponsive node indirectly, since this server may be at fault. The first failed
// probe takes effect immediately if gossip does not contradict it and the machine accepts no connection, so
// that traffic moves away without delay; eviction comes later. certain is false while the failure must be
// ignored.
func (m *Monitor) confirmFailure(ctx context.Context, name string, report Report, o *indirectResult) (r Report, certain bool) {
	now := time.Now()
	if report.Outcome != NoResponse {
		if !o.since.IsZero() {
			m.note(name, false)
		}
		*o = indirectResult{}
		return report, true
	}
	if o.since.IsZero() {
		o.since = now
		m.note(name, true)
		if !report.accepted {
			m.probeAll(name)
		}
	}
	if !o.judged && m.deferToGossip(name, o.since, now) {
		return report, false
	}
	if !o.judged {
		o.judged = true
		if !m.liveness.isAlive(name) && !report.accepted {
			return report, true
		}
	}
	if report.accepted { // The machine runs. Asking its peers would cost four more handshakes.
		o.at, o.found = now, agentHung
		return o.found, true
	}
	lost := o.found.Outcome == NoResponse
	outdated := now.Sub(o.at) >= indirectMaxAge || o.found == agentHung
	if (lost && o.rounds < indirectRounds) || (!lost && outdated) {
		o.rounds, o.at, o.found = o.rounds+1, now, m.probeIndirectly(ctx, name)
	}
	return o.found, true
}

// probeIndirectly determines whether a node's machine is running although its agent does not respond. It
// dials the node, and has a few other nodes probe it.
func (m *Monitor) probeIndirectly(ctx context.Context, name string) Report {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hung := make(chan bool, 1)
	go func() {
		runs := m.runs(ctx, name)
		if runs {
			cancel() // One is enough.
		}
		hung <- runs
	}()
	if reached, _ := m.askPeers(ctx, name); reached {
		cancel()
		<-hung
		return outOfReach
	}
	if <-hung {
		return agentHung
	}
	return Report{Outcome: NoResponse}
}

// askPeers has a few other nodes probe a node. Peers that cannot, such as kubelets, do not count as having
// responded.
func (m *Monitor) askPeers(ctx context.Context, name string) (reached, responded bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	responses := make(chan *agentv1.ReachResponse)
	nodes, asked := m.nodes.List(), 0
	for _, i := range jitter.Perm(len(nodes)) {
		n := nodes[i]
		if n.Name == name || external(n) || readiness(n) != corev1.ConditionTrue || nodelink.AgentAddress(n) == "" {
			continue
		}
		go func() { responses <- m.prober.reach(ctx, n, name, max(m.roundTrip(name), m.roundTrip(n.Name))) }()
		asked++
		if asked == indirectProbers {
			break
		}
	}
	for range asked {
		r := <-responses
		responded = responded || r != nil
		reached = reached || r.GetReached()
		if reached {
			cancel() // One is enough.
		}
	}
	return reached, responded
}

// roundTrip returns the measured round-trip time to a node, or 0.
func (m *Monitor) roundTrip(name string) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.targets[name]; t != nil {
		return time.Duration(t.roundTrip.Load())
	}
	return 0
}

// runs reports whether the node's machine accepts connections. A completed handshake must identify this node,
// because another machine may have the address by now.
func (m *Monitor) runs(ctx context.Context, name string) bool {
	n, ok := m.nodes.Get("", name)
	if !ok || nodelink.AgentAddress(n) == "" || m.prober.tls == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, rtt.Timeout(m.roundTrip(name), probeTimeout))
	defer cancel()
	raw, err := m.prober.open(ctx, nodelink.AgentAddress(n))
	if err != nil {
		return false
	}
	defer func() { _ = raw.Close() }() // no request was sent
	conn := tls.Client(raw, m.prober.tls)
	if err := conn.HandshakeContext(ctx); err != nil {
		return errors.Is(ctx.Err(), context.DeadlineExceeded)
	}
	return pki.IsNode(name)(pki.IdentityOf(conn.ConnectionState().PeerCertificates[0])) == nil
}

// reach has a peer's agent probe another node. It returns nil if the call fails.
func (p *Prober) reach(ctx context.Context, peer *corev1.Node, name string, roundTrip time.Duration) *agentv1.ReachResponse {
	l := p.agentConn(peer.Name)
	l.address = nodelink.AgentAddress(peer)
	// A connection through a tunnel takes several round trips.
	ctx, cancel := context.WithTimeout(ctx, rtt.Timeout(2*roundTrip, indirectTimeout))
	defer cancel()
	if err := l.connect(ctx, rtt.Max); err != nil {
		return nil
	}
	defer l.close()
	resp, _ := agentv1.NewAgentServiceClient(l.conn).Reach(ctx, &agentv1.ReachRequest{Node: name})
	return resp
}

// probeAll probes all other nodes soon, because evictions depend on how many nodes have failed.
func (m *Monitor) probeAll(lost string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := time.Now(); now.Sub(m.probedAll) >= probeAllInterval {
		m.probedAll = now
		for name := range m.targets {
			if name != lost {
				time.AfterFunc(jitter.Below(probeAllJitter), func() { m.hint(name) })
			}
		}
	}
}
