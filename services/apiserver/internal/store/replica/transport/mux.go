package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/connqueue"
)

// The two protocols on the Raft port. They are negotiated by ALPN or, without TLS, sent as the first line.
const (
	ProtocolRaft = "muster-raft"
	ProtocolRPC  = "h2"
)

// HandshakeTimeout limits the time for a peer to connect and authenticate.
const HandshakeTimeout = 5 * time.Second

// Mux splits the connections of one listener by protocol.
type Mux struct {
	listener   net.Listener
	epoch      *Epoch
	tls        *tls.Config
	logger     *slog.Logger
	listeners  map[string]*connqueue.Listener
	raftClosed func() // called when a Raft connection closes; must not block

	mu    sync.Mutex
	conns map[*trackedConn]struct{}

	warned atomic.Int64 // the Unix second of the last failed handshake
}

func NewMux(listener net.Listener, epoch *Epoch, config *tls.Config, logger *slog.Logger, raftClosed func()) *Mux {
	m := &Mux{
		listener:   listener,
		epoch:      epoch,
		logger:     logger,
		raftClosed: raftClosed,
		conns:      make(map[*trackedConn]struct{}),
		listeners:  make(map[string]*connqueue.Listener),
	}
	if config != nil {
		m.tls = epoch.server(config)
	}
	for _, protocol := range []string{ProtocolRaft, ProtocolRPC} {
		m.listeners[protocol] = connqueue.New(listener.Addr())
	}
	return m
}

// RPCListener returns the listener for gRPC connections.
func (m *Mux) RPCListener() net.Listener { return m.listeners[ProtocolRPC] }

// Run accepts connections until ctx ends, and then closes them all.
func (m *Mux) Run(ctx context.Context) error {
	var routing sync.WaitGroup
	stop := context.AfterFunc(ctx, func() { m.Close() })
	defer stop()
	defer routing.Wait()
	defer m.Close()
	for {
		conn, err := m.listener.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				_ = conn.Close()
			}
			return nil
		case errors.Is(err, net.ErrClosed), errors.Is(err, io.EOF):
			return fmt.Errorf("accept on %s: %w", m.listener.Addr(), err)
		case err != nil:
			// Most likely out of file descriptors, which may be temporary.
			m.logger.Warn("accepting a Raft connection failed", "error", err)
			wait.Sleep(ctx, 50*time.Millisecond)
			continue
		}
		routing.Go(func() { m.route(ctx, conn) })
	}
}

func (m *Mux) route(ctx context.Context, raw net.Conn) {
	conn := m.track(raw)
	if ctx.Err() != nil {
		_ = conn.Close()
		return
	}
	bounded, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()
	ready, protocol, err := m.handshake(bounded, conn)
	if err != nil {
		// After a stall, the listen queue is full of connections that their peers have given up.
		if !errors.Is(err, errPortProbe) && m.warned.Swap(time.Now().Unix()) != time.Now().Unix() {
			m.logger.Warn("Raft peer handshake failed", "peer", raw.RemoteAddr().String(), "error", err)
		}
		_ = conn.Close()
		return
	}
	base, ofOurs := m.epoch.accept(protocol)
	target, ok := m.listeners[base]
	if !ok || !ofOurs {
		m.logger.Warn("Raft peer rejected: unknown protocol or different cluster epoch", "peer", raw.RemoteAddr().String(), "protocol", protocol)
		_ = conn.Close()
		return
	}
	if base == ProtocolRaft {
		conn.watch()
	}
	if !target.Put(ready, ctx.Done()) {
		_ = ready.Close()
	}
}

// self connects this member to itself, without the network.
func (m *Mux) self(protocol string) (net.Conn, error) {
	near, far := net.Pipe()
	target, conn := m.listeners[protocol], m.track(far)
	if !target.Put(conn, nil) {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	return near, nil
}

// errPortProbe marks a peer that only checks whether the port is open, as `muster doctor` does.
var errPortProbe = errors.New("the peer disconnected before the handshake")

// handshake authenticates a peer and returns the protocol that it requests.
func (m *Mux) handshake(ctx context.Context, conn *trackedConn) (net.Conn, string, error) {
	if m.tls != nil {
		cork := &cork{Conn: conn}
		secured := tls.Server(cork, m.tls)
		if err := secured.HandshakeContext(ctx); errors.Is(err, io.EOF) && secured.ConnectionState().Version == 0 {
			return nil, "", errPortProbe
		} else if err != nil {
			return nil, "", fmt.Errorf("handshake: %w", err)
		}
		state := secured.ConnectionState()
		if len(state.PeerCertificates) > 0 {
			conn.leaf.Store(state.PeerCertificates[0])
		}
		return corked{secured, cork}, state.NegotiatedProtocol, nil
	}
	deadline, _ := ctx.Deadline()
	_ = conn.SetReadDeadline(deadline)
	var line []byte
	for one := make([]byte, 1); len(line) < 32; line = append(line, one[0]) {
		if _, err := io.ReadFull(conn, one); err != nil {
			return nil, "", fmt.Errorf("read first line: %w", err)
		}
		if one[0] == '\n' {
			break
		}
	}
	return conn, string(line), conn.SetReadDeadline(time.Time{})
}

func (m *Mux) Close() {
	_ = m.listener.Close()
	for _, l := range m.listeners {
		_ = l.Close()
	}
	m.mu.Lock()
	conns := slices.Collect(maps.Keys(m.conns))
	m.mu.Unlock()
	for _, conn := range conns {
		_ = conn.Close()
	}
}

// trackedConn is a connection that the mux closes on shutdown. Raft does not close the connections that it
// accepts.
type trackedConn struct {
	net.Conn
	mux     *Mux
	watched bool // guarded by mux.mu
	// leaf is the peer's certificate, if any.
	leaf atomic.Pointer[x509.Certificate]
}

func (m *Mux) track(raw net.Conn) *trackedConn {
	conn := &trackedConn{Conn: raw, mux: m}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.conns[conn] = struct{}{}
	return conn
}

// watch makes Close call raftClosed.
func (c *trackedConn) watch() {
	c.mux.mu.Lock()
	defer c.mux.mu.Unlock()
	c.watched = true
}

// Close closes the connection and removes it from the mux.
func (c *trackedConn) Close() error {
	c.mux.mu.Lock()
	delete(c.mux.conns, c)
	watched := c.watched
	c.mux.mu.Unlock()
	err := c.Conn.Close()
	if watched {
		c.mux.raftClosed()
	}
	return err
}

// Disconnect closes the connections of peers whose certificate is rejected, and returns their number. Members
// reconnect and retry their open requests.
func (m *Mux) Disconnect(refused func(*x509.Certificate) bool) (n int) {
	m.mu.Lock()
	conns := slices.Collect(maps.Keys(m.conns))
	m.mu.Unlock()
	for _, conn := range conns {
		if leaf := conn.leaf.Load(); leaf != nil && refused(leaf) {
			_ = conn.Close()
			n++
		}
	}
	return n
}
