package transport

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/transport/connqueue"
)

// ioTimeout limits a Raft RPC, so that a partitioned peer is retried soon after it returns. For snapshots it
// scales with their size.
const ioTimeout = 4 * time.Second

// streamLayer implements raft.StreamLayer on the Mux.
type streamLayer struct {
	*connqueue.Listener
	advertise address
	dialer    Dialer
	self      func(protocol string) (net.Conn, error) // dials advertise
	calling   context.Context                         // ends when Raft shuts down
}

// Addr returns the advertised address.
func (s streamLayer) Addr() net.Addr { return s.advertise }

// Dial connects to another member.
func (s streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if address(to) == s.advertise {
		return s.self(ProtocolRaft)
	}
	ctx, cancel := context.WithTimeout(s.calling, timeout)
	defer cancel()
	conn, err := s.dialer.Dial(ctx, string(to), ProtocolRaft)
	if err != nil {
		return nil, err
	}
	return outboundConn{conn, context.AfterFunc(s.calling, func() { _ = conn.Close() })}, nil
}

// outboundConn is a connection to another member. It is closed at shutdown, because Raft would otherwise wait
// for the response.
type outboundConn struct {
	net.Conn
	forget func() bool
}

// Close closes the connection.
func (c outboundConn) Close() error {
	c.forget()
	return c.Conn.Close()
}

// address is a host:port.
type address string

// Network implements net.Addr.
func (address) Network() string { return "tcp" }

// String returns host:port.
func (a address) String() string { return string(a) }
