package serve

import (
	"crypto/tls"
	"net"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
)

const (
	// bulkSize is the size of net/http's HTTP/2 write buffer. A write of this size is usually followed by more.
	bulkSize = 4 << 10
	// maxPending is the number of bytes at which a write blocks until the kernel has accepted them.
	maxPending = 64 << 10
)

// coalesce makes a server send large HTTP/2 responses in fewer system calls; crypto/tls writes each record separately.
// HTTP/1.1 is left alone, because it closes a connection right after a write that it assumes to be complete.
func coalesce(lis net.Listener, srv *http.Server) net.Listener {
	inner := srv.ConnState
	srv.ConnState = func(conn net.Conn, state http.ConnState) {
		if secure, ok := conn.(*tls.Conn); ok && state == http.StateActive {
			if c, ok := secure.NetConn().(*coalescingConn); ok && !c.enabled.Load() {
				c.enabled.Store(secure.ConnectionState().NegotiatedProtocol == "h2")
			}
		}
		if inner != nil {
			inner(conn, state)
		}
	}
	return coalescingListener{lis}
}

type coalescingListener struct{ net.Listener }

func (l coalescingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &coalescingConn{Conn: conn}, nil
}

// coalescingConn collects bulk writes. A small write, such as the end of a response, is sent immediately with all
// that precedes it.
type coalescingConn struct {
	net.Conn
	enabled atomic.Bool

	// mu is held during a write to the socket. A stalled client thus blocks the next Write, whose deadline ends both.
	mu        sync.Mutex
	pending   *[]byte // nil if empty, so that an idle connection has no buffer
	scheduled bool    // a goroutine is about to flush
	err       error
}

var pendingBuffers = sync.Pool{New: func() any { return new([]byte) }}

// NetConn returns the socket, which the streaming protocols need after they have hijacked an HTTP/1.1 connection.
func (c *coalescingConn) NetConn() net.Conn { return c.Conn }

func (c *coalescingConn) Write(p []byte) (int, error) {
	if !c.enabled.Load() {
		return c.Conn.Write(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending == nil {
		c.pending = pendingBuffers.Get().(*[]byte)
	}
	if *c.pending = append(*c.pending, p...); len(p) < bulkSize || len(*c.pending) >= maxPending {
		c.flush()
	} else if !c.scheduled {
		c.scheduled = true
		go c.flushSoon()
	}
	if c.err != nil {
		return 0, c.err
	}
	return len(p), nil
}

// flushSoon yields first, so that the writer can continue.
func (c *coalescingConn) flushSoon() {
	runtime.Gosched()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.scheduled = false
	c.flush()
}

func (c *coalescingConn) flush() {
	if c.pending == nil {
		return
	}
	if c.err == nil {
		_, c.err = c.Conn.Write(*c.pending)
	}
	*c.pending = (*c.pending)[:0]
	pendingBuffers.Put(c.pending)
	c.pending = nil
}
