package tunnel

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/musterhq/muster/internal/security/pki"
)

const (
	// abandonTimeout is how long a control connection may be silent before the server closes it.
	abandonTimeout = 30 * time.Second
	// retention is how long the server remembers how a control connection ended.
	retention = 10 * time.Minute
	// maxNodeConnections limits the connections that one node has open for its own requests.
	maxNodeConnections = 128
)

var errNoTunnel = errors.New("the node's tunnel is not connected: run `muster health` on the node")

// Hub is a server's end of the tunnels. It is safe for concurrent use.
type Hub struct {
	admit func(context.Context, *x509.Certificate) error
	life  context.Context
	stop  context.CancelFunc
	group sync.WaitGroup

	mu       sync.Mutex
	nodes    map[string]*control
	pending  map[uint64]*pending
	lastID   uint64
	open     map[string]int // connections by calling node
	watchers map[*subscription]struct{}
}

// control is a node's control connection.
type control struct {
	conn  net.Conn
	ended chan struct{}
	// source is shared with the node's earlier control connections from the same address.
	source *source
	state  State       // guarded by Hub.mu
	expiry *time.Timer // likewise
}

// source is a public address of a node. Its context ends when the node moves, and closes the connections that
// the old address has left behind.
type source struct {
	ip     netip.Addr
	ctx    context.Context
	cancel context.CancelFunc
}

// pending is a request to a node to connect back.
type pending struct {
	node string
	conn chan net.Conn // capacity 1
}

// NewHub returns a Hub. admit rejects certificates that are valid but revoked, and may block.
func NewHub(admit func(context.Context, *x509.Certificate) error) *Hub {
	h := &Hub{admit: admit, nodes: map[string]*control{}, pending: map[uint64]*pending{}, open: map[string]int{}, watchers: map[*subscription]struct{}{}}
	h.life, h.stop = context.WithCancel(context.Background())
	return h
}

// Close closes all connections, and waits for their goroutines.
func (h *Hub) Close() {
	h.mu.Lock()
	h.stop()
	h.mu.Unlock()
	h.group.Wait()
}

// Connected returns the number of nodes whose heartbeats arrive.
func (h *Hub) Connected() (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.nodes {
		if c.state.Phase == Connected {
			n++
		}
	}
	return n
}

// IsConnected reports whether a node's heartbeats arrive.
func (h *Hub) IsConnected(node string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.nodes[node]
	return c != nil && c.state.Phase == Connected
}

// Credentials wraps a gRPC server's credentials, which must offer ALPN and verify client certificates, so
// that the Hub receives the connections that select ALPN.
func (h *Hub) Credentials(own credentials.TransportCredentials) credentials.TransportCredentials {
	return &dispatcher{own, h}
}

type dispatcher struct {
	credentials.TransportCredentials
	hub *Hub
}

// ServerHandshake implements credentials.TransportCredentials.
func (d *dispatcher) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, about, err := d.TransportCredentials.ServerHandshake(raw)
	info, _ := about.(credentials.TLSInfo)
	if err != nil || info.State.NegotiatedProtocol != ALPN {
		return conn, about, err
	}
	h := d.hub
	h.mu.Lock()
	accepted := h.life.Err() == nil && len(info.State.VerifiedChains) > 0
	if accepted {
		h.group.Go(func() { h.serve(conn, info.State.PeerCertificates[0]) })
	}
	h.mu.Unlock()
	if !accepted {
		_ = conn.Close()
	}
	return nil, nil, credentials.ErrConnDispatched
}

// Clone implements credentials.TransportCredentials.
func (d *dispatcher) Clone() credentials.TransportCredentials {
	return &dispatcher{d.TransportCredentials.Clone(), d.hub}
}

// serve handles one connection. It uses timers, because gRPC clears the connection's deadline concurrently.
func (h *Hub) serve(conn net.Conn, certificate *x509.Certificate) {
	abort := func() { _ = conn.Close() }
	defer context.AfterFunc(h.life, abort)()
	slow := time.AfterFunc(connectTimeout, abort)
	request, err := receive(conn)
	if err == nil {
		err = h.admit(h.life, certificate)
	}
	slow.Stop()
	caller := pki.IdentityOf(certificate)
	if err == nil && request.Op == opAccept {
		if err = h.deliver(caller.NodeName(), request.ID, conn); err == nil {
			return
		}
	}
	defer abort()
	if err == nil {
		err = h.handle(conn, caller, request)
	}
	if errors.Is(err, errStopped) {
		_ = send(conn, frame{Phase: Closed})
	} else if err != nil {
		_ = send(conn, frame{Error: err.Error()})
	}
}

// handle authorizes and runs a request. It returns an error only if it has not responded.
func (h *Hub) handle(conn net.Conn, caller pki.Identity, request frame) error {
	node := caller.NodeName()
	controlPlane := pki.IsServer(caller) == nil || caller.User == pki.UserControllerManager
	if node != "" {
		defer h.count(node, -1)
		if h.count(node, 1) > maxNodeConnections && request.Op != opOpen { // A new control connection replaces the old.
			return fmt.Errorf("node %s already has %d connections through this server", node, maxNodeConnections)
		}
	}
	switch {
	case request.Op == opObserve && node != "":
		return send(conn, frame{Address: ipOf(conn.RemoteAddr())})
	case request.Op == opOpen && node != "":
		h.serveControl(node, conn, request.State)
		return nil
	case request.Op == opWatch && controlPlane:
		h.serveWatch(conn)
		return nil
	case request.Op == opDial && (controlPlane || node != ""):
		agent, err := h.Dial(h.life, request.Node)
		if err == nil {
			_ = send(conn, frame{}) // splice notices a broken connection.
			splice(h.life, conn, agent)
		}
		return err
	}
	return fmt.Errorf("user %q may not send the tunnel request %.20q", caller.User, request.Op)
}

func (h *Hub) count(node string, delta int) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open[node] += delta
	if h.open[node] == 0 {
		delete(h.open, node)
	}
	return h.open[node]
}

// serveControl responds to a node's heartbeats until its connection ends.
func (h *Hub) serveControl(node string, conn net.Conn, first State) {
	c := &control{conn: conn, ended: make(chan struct{})}
	// The response precedes any request to connect back.
	if send(conn, frame{Address: ipOf(conn.RemoteAddr())}) != nil {
		return
	}
	c.state = heartbeatState(first)
	h.register(node, c)
	defer close(c.ended)
	defer h.retire(node, c)
	silence := time.AfterFunc(abandonTimeout, func() { h.update(node, c, func(s *State) { s.Phase = Silent }) })
	defer silence.Stop()
	abandon := time.AfterFunc(abandonTimeout, func() { _ = conn.Close() })
	defer abandon.Stop()
	for beat := first; ; {
		h.update(node, c, func(s *State) { *s = heartbeatState(beat) })
		silence.Reset(silenceTimeout(beat.RoundTrip))
		abandon.Reset(abandonTimeout)
		earliest := time.Now().Add(heartbeatInterval / 10)
		f, err := receive(conn)
		if err != nil {
			h.update(node, c, func(s *State) {
				if s.Phase == Connected {
					s.Phase = Closed
				}
			})
			return
		}
		_ = send(conn, frame{}) // The next receive notices a broken connection.
		beat = f.State
		time.Sleep(time.Until(earliest)) // bounds the CPU time of a node that floods
	}
}

// register replaces the node's control connection.
func (h *Hub) register(node string, c *control) {
	h.mu.Lock()
	defer h.mu.Unlock()
	ip := ipOf(c.conn.RemoteAddr())
	if old := h.nodes[node]; old != nil {
		h.group.Go(func() { _ = old.conn.Close() })
		if old.expiry != nil {
			old.expiry.Stop()
		}
		if old.source.ip == ip {
			c.source = old.source
		} else {
			old.source.cancel()
		}
	}
	if c.source == nil {
		c.source = &source{ip: ip}
		c.source.ctx, c.source.cancel = context.WithCancel(h.life)
	}
	h.nodes[node] = c
	h.notify(node)
}

// heartbeatState bounds what a node has reported.
func heartbeatState(beat State) State {
	return State{Phase: Connected, Status: beat.Status.bounded(), RoundTrip: min(max(beat.RoundTrip, 0), time.Second)}
}

// retire schedules the removal of a control connection that has ended.
func (h *Hub) retire(node string, c *control) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.nodes[node] != c || h.life.Err() != nil {
		return
	}
	c.expiry = time.AfterFunc(retention, func() { h.update(node, c, func(s *State) { s.Phase = Absent }) })
}

// update changes a node's state, unless c has been replaced. A server that stops reports nothing, because its
// nodes have not failed.
func (h *Hub) update(node string, c *control, change func(*State)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.nodes[node] != c || h.life.Err() != nil {
		return
	}
	old := c.state
	change(&c.state)
	if c.state.Phase == Absent {
		c.source.cancel()
		delete(h.nodes, node)
	}
	// Watchers need only the magnitude of the round-trip time.
	if now := c.state.RoundTrip; now < 2*old.RoundTrip && now > old.RoundTrip/2 {
		c.state.RoundTrip = old.RoundTrip
	}
	if c.state != old {
		h.notify(node)
	}
}

// Dial returns a connection to the agent of a node that has a tunnel to this server. The caller must
// authenticate the agent.
func (h *Hub) Dial(ctx context.Context, node string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	p := &pending{node: node, conn: make(chan net.Conn, 1)}
	h.mu.Lock()
	h.lastID++
	id := h.lastID
	h.pending[id] = p
	h.mu.Unlock()
	defer h.withdraw(id, p)
	for {
		c, err := h.request(node, id)
		if err != nil {
			return nil, err
		}
		select {
		case conn := <-p.conn:
			_ = send(conn, frame{}) // The caller notices a broken connection.
			return &dataConn{conn, context.AfterFunc(c.source.ctx, func() { _ = conn.Close() })}, nil
		case <-c.ended: // The node may have reconnected.
		case <-ctx.Done():
			return nil, fmt.Errorf("wait for the agent to connect back: %w", ctx.Err())
		}
	}
}

// request has a node connect back.
func (h *Hub) request(node string, id uint64) (*control, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.nodes[node]
	switch {
	case c != nil && c.state.Phase == Closed:
		return nil, errStopped
	case c == nil || c.state.Phase != Connected || h.life.Err() != nil:
		return nil, errNoTunnel
	}
	h.group.Go(func() { _ = send(c.conn, frame{ID: id}) }) // The write blocks if the node does not read.
	return c, nil
}

// withdraw closes a connection that arrived too late.
func (h *Hub) withdraw(id uint64, p *pending) {
	h.mu.Lock()
	delete(h.pending, id)
	h.mu.Unlock()
	select {
	case conn := <-p.conn:
		_ = conn.Close()
	default:
	}
}

// deliver passes a connection to the Dial call that requested it from this node.
func (h *Hub) deliver(node string, id uint64, conn net.Conn) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.pending[id]
	if p == nil || p.node != node {
		return errors.New("no caller is waiting for this connection")
	}
	delete(h.pending, id)
	p.conn <- conn
	return nil
}

// dataConn is a connection to an agent that is closed when the node's address changes.
type dataConn struct {
	net.Conn
	release func() bool
}

func (c *dataConn) Close() error {
	c.release()
	return c.Conn.Close()
}
