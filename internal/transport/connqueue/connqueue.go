// Package connqueue has a net.Listener for connections that were accepted elsewhere.
package connqueue

import (
	"net"
	"sync"
)

// Listener passes connections from Put to Accept, without a backlog.
type Listener struct {
	addr   net.Addr
	conns  chan net.Conn
	once   sync.Once
	closed chan struct{}
}

// New returns a Listener that reports addr as its address.
func New(addr net.Addr) *Listener {
	return &Listener{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// Put waits until conn is accepted. It returns false, and leaves conn open, if the listener or cancel is closed first.
// cancel may be nil.
func (l *Listener) Put(conn net.Conn, cancel <-chan struct{}) bool {
	select {
	case l.conns <- conn:
		return true
	case <-l.closed:
	case <-cancel:
	}
	return false
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close unblocks Accept and Put. The port that the connections come from stays open.
func (l *Listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return l.addr }
