package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/leanrpc"
	"github.com/musterhq/muster/internal/transport/rtt"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

const (
	// probeTimeout applies separately to each step of a probe attempt: dial, TLS handshake and request. It
	// grows with the measured round-trip time.
	probeTimeout = 400 * time.Millisecond
	// timeoutPerNode, times the number of nodes, replaces it after the dial while gossip does not
	// suspect the node, up to maxScaledTimeout. The server of a large cluster can be busy for longer than
	// probeTimeout, and every false failure adds to its load.
	timeoutPerNode, maxScaledTimeout = time.Millisecond, 5 * time.Second
	// patientTimeout replaces probeTimeout for a dial that measures a link which may be slow: in a node's first
	// probe, and in one of patientInterval failing probes.
	patientTimeout  = 3 * time.Second
	patientInterval = 8
	// suspicionInterval is how often a node's first probe checks gossip during that dial.
	suspicionInterval = 100 * time.Millisecond
	// maxHandshakes limits concurrent TLS handshakes. Each costs a millisecond of CPU time, so thousands of
	// simultaneous ones would all time out, repeatedly.
	maxHandshakes = 64
	// handshakeRate limits the handshakes of direct probes per second. Otherwise, a brief overload that times out
	// thousands of probes would continue as a storm of reconnections.
	handshakeRate = 300
)

// errAgentHung reports a machine that accepts connections for an agent that hangs.
var errAgentHung = errors.New("the agent did not respond on a new connection")

// Prober probes agents directly.
type Prober struct {
	tls            *tls.Config
	open           func(ctx context.Context, address string) (net.Conn, error)
	handshakeSlots chan struct{} // a semaphore
	handshakes     *rate.Limiter
}

// NewProber creates a Prober. config is for mutual TLS; nil is plain text, for tests.
func NewProber(config *tls.Config, dial func(ctx context.Context, address string) (net.Conn, error)) *Prober {
	if config != nil {
		config = config.Clone()
		config.NextProtos = []string{"h2"}
		// A probe has nothing to keep secret, and each connection keeps the buffers that a post-quantum handshake has grown.
		config.CurvePreferences = []tls.CurveID{tls.X25519, tls.CurveP256}
	}
	return &Prober{tls: config, open: dial, handshakeSlots: make(chan struct{}, maxHandshakes), handshakes: rate.NewLimiter(handshakeRate, handshakeRate)}
}

// agentConn is the connection to one agent, kept between probes. It belongs to one
// goroutine.
type agentConn struct {
	prober  *Prober
	node    string
	address string
	conn    *leanrpc.Conn
	raw     net.Conn // the underlying connection
	// roundTrip starts afresh with each connection, because the link may have become slower.
	roundTrip *rtt.Estimator
	failures  int             // consecutive probes
	nodes     int             // the size of the cluster
	timeout   time.Duration   // of the current request, on a LAN
	hints     <-chan struct{} // signals that gossip may have news about the node; may be nil
}

func (p *Prober) agentConn(node string) *agentConn {
	return &agentConn{prober: p, node: node, timeout: probeTimeout, roundTrip: new(rtt.Estimator)}
}

// probe tries the existing connection and then a new one, so that a stale connection does not count as a node
// failure. suspected returns whether gossip reports the node as failed. failed is called between the attempts.
func (l *agentConn) probe(ctx context.Context, address string, suspected func() bool, failed func()) Report {
	if address == "" {
		return Report{Outcome: NoResponse}
	}
	if l.address != address {
		l.close()
		l.address = address
	}
	_, measured := l.roundTrip.RoundTrip()
	first := l.failures == 0 && !measured
	var err error
	for try := range 2 {
		ctx, stop := ctx, func() {}
		l.timeout = probeTimeout
		if long := min(time.Duration(l.nodes)*timeoutPerNode, maxScaledTimeout); long > probeTimeout && !suspected() {
			l.timeout = long
			if l.conn != nil { // A new connection shows that the machine is up.
				ctx, stop = until(ctx, suspected)
			}
		}
		dialTimeout := probeTimeout
		switch {
		case try == 1 && l.failures%patientInterval == patientInterval-1:
			dialTimeout = patientTimeout
		case try == 1 && first && !suspected():
			// A leader that was elected because the node's machine failed starts before gossip reports that.
			ctx, stop = until(ctx, suspected)
			dialTimeout = patientTimeout
		}
		var r Report
		r, err = l.ping(ctx, l.roundTrip.Timeout(dialTimeout), suspected)
		stop()
		if err == nil {
			l.failures = 0
			return r
		}
		l.close()
		if try == 0 {
			failed()
		}
	}
	l.failures++
	var unknown x509.UnknownAuthorityError
	switch {
	case errors.As(err, &unknown):
		return Report{Outcome: WrongCluster}
	case errors.Is(err, syscall.ECONNREFUSED):
		return Report{Outcome: Refused}
	}
	return Report{Outcome: NoResponse, accepted: errors.Is(err, errAgentHung)}
}

// until returns a context that also ends once the condition is true.
func until(ctx context.Context, condition func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	// Most probes end sooner, and then need no goroutine.
	polling := time.AfterFunc(suspicionInterval, func() {
		defer cancel()
		for ctx.Err() == nil && !condition() {
			wait.Sleep(ctx, suspicionInterval)
		}
	})
	return ctx, func() {
		polling.Stop()
		cancel()
	}
}

func (l *agentConn) ping(ctx context.Context, dialTimeout time.Duration, suspected func() bool) (Report, error) {
	fresh := l.conn == nil
	if fresh {
		if err := l.connectInTurn(ctx, dialTimeout, suspected); err != nil {
			return Report{}, fmt.Errorf("connect to agent of %s at %s: %w", l.node, l.address, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, l.roundTrip.Timeout(l.timeout))
	defer cancel()
	sent := time.Now()
	resp, err := agentv1.NewAgentServiceClient(l.conn).Ping(ctx, &agentv1.PingRequest{})
	if err != nil {
		if deadline, _ := ctx.Deadline(); fresh && l.prober.tls != nil && !time.Now().Before(deadline) {
			err = errAgentHung
		}
		return Report{}, fmt.Errorf("ping agent of %s at %s: %w", l.node, l.address, err)
	}
	l.roundTrip.Observe(time.Since(sent))
	if resp.GetNode() != l.node {
		// Another node has the address by now.
		return Report{}, fmt.Errorf("ping agent of %s at %s: the agent of %s responded instead", l.node, l.address, resp.GetNode())
	}
	return Report{Outcome: Responded, Ready: resp.GetReady(), Reason: resp.GetReason(), Message: resp.GetMessage()}, nil
}

// connect dials the agent. Dialing and the handshake have separate errors and timeouts.
func (l *agentConn) connect(ctx context.Context, dialTimeout time.Duration) error {
	raw, err := l.dial(ctx, dialTimeout)
	if err != nil {
		return err
	}
	return l.secure(ctx, raw)
}

// connectInTurn is connect within handshakeRate. It dials before it waits, so a machine that has already failed
// does not wait for its turn. Neither does a node that gossip suspects.
func (l *agentConn) connectInTurn(ctx context.Context, dialTimeout time.Duration, suspected func() bool) error {
	raw, err := l.dial(ctx, dialTimeout)
	if err != nil {
		return err
	}
	if l.prober.tls == nil || suspected() || l.prober.handshakes.Allow() {
		return l.secure(ctx, raw)
	}
	_ = raw.Close() // An agent waits only a few seconds for a handshake.
	turn := l.prober.handshakes.Reserve()
	due := time.After(turn.Delay())
	for waiting := true; waiting; {
		select {
		case <-due:
			waiting = false
		case <-l.hints:
			waiting = !suspected()
		case <-ctx.Done():
			turn.Cancel()
			return ctx.Err()
		}
	}
	return l.connect(ctx, dialTimeout)
}

func (l *agentConn) dial(ctx context.Context, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	started := time.Now()
	raw, err := l.prober.open(ctx, l.address)
	if err == nil {
		l.roundTrip = new(rtt.Estimator)
		l.roundTrip.Observe(time.Since(started))
	}
	return raw, err
}

func (l *agentConn) secure(ctx context.Context, raw net.Conn) error {
	raw, err := l.prober.handshake(ctx, raw, l.roundTrip.Timeout(l.timeout))
	if err == nil {
		l.raw, l.conn = raw, leanrpc.New(raw, l.address)
	}
	return err
}

func (p *Prober) handshake(ctx context.Context, raw net.Conn, timeout time.Duration) (net.Conn, error) {
	if p.tls == nil {
		return raw, nil
	}
	select {
	case p.handshakeSlots <- struct{}{}:
		defer func() { <-p.handshakeSlots }()
	case <-ctx.Done():
		return nil, errors.Join(ctx.Err(), raw.Close())
	}
	shaking, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn := tls.Client(raw, p.tls)
	if err := conn.HandshakeContext(shaking); err != nil {
		if shaking.Err() != nil {
			err = errAgentHung
		}
		return nil, errors.Join(err, raw.Close())
	}
	return conn, nil
}

func (l *agentConn) close() {
	if l.conn != nil {
		_ = l.raw.Close()
		l.conn, l.raw = nil, nil
	}
}
