package proxy

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/musterhq/muster/services/ingress/route"
	"github.com/musterhq/muster/services/ingress/socket"
	"github.com/musterhq/muster/services/ingress/upstream"
)

const (
	// maxLinger is how long a client may keep sending after its response, as with nginx's lingering_time.
	maxLinger = 30 * time.Second
	// maxIdleHead is the largest buffer that a connection keeps for its next request, in bytes.
	maxIdleHead = 4 << 10
)

// http1Conn is a client's connection as net/http sees it, above any TLS. It adds two things that
// net/http lacks: the original spelling of header names, and a lingering close. It also detects
// disconnects at a lower cost.
type http1Conn struct {
	net.Conn
	client  *client
	closing sync.Once

	mu sync.Mutex
	// next is what was read since the last handler returned, and head what the last handler was given.
	next, head []byte
	serving    bool
	// unread says that the client was sent a response before its whole request was read.
	unread bool
	// ended is set from the return of a handler until the next write, which completes a short response.
	ended bool
	watch disconnectWatch
}

func newHTTP1Conn(conn net.Conn, c *client) *http1Conn {
	return &http1Conn{Conn: conn, client: c, watch: disconnectWatch{cancel: func() {}}}
}

// context returns the parent of the contexts of the connection's requests.
func (c *http1Conn) context(parent context.Context) (ctx context.Context) {
	ctx, c.watch.cancel = context.WithCancel(parent)
	return ctx
}

// secureHTTP1Conn gives net/http the state of TLS.
type secureHTTP1Conn struct{ *http1Conn }

func (c secureHTTP1Conn) ConnectionState() tls.ConnectionState {
	return c.Conn.(*tls.Conn).ConnectionState()
}

func (c *http1Conn) Read(p []byte) (n int, err error) {
	c.mu.Lock()
	switch w := &c.watch; {
	case len(w.ahead) > 0:
		n = copy(p, w.ahead)
		w.ahead = w.ahead[n:]
	case w.replaces: // net/http ends its detection after an empty read.
		c.watchLater()
	default:
		c.mu.Unlock()
		n, err = c.Conn.Read(p)
		c.mu.Lock()
	}
	if !c.serving && len(c.next) < maxHeaderBytes {
		c.next = append(c.next, p[:n]...)
	}
	c.mu.Unlock()
	return n, err
}

func (c *http1Conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	// net/http rejects malformed requests without calling the handler. One byte is its read-ahead.
	c.unread = c.unread || len(c.next) > 1
	last := c.ended
	c.ended = false
	c.mu.Unlock()
	if last {
		socket.Yield()
	}
	return c.Conn.Write(p)
}

// begin returns the bytes from which the current request was parsed, and stops recording until end.
// A pipelined request that was read earlier gets those of the request before it.
// readsNothing says that the handler will not read from the connection.
func (c *http1Conn) begin(readsNothing bool) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.next) > 1 {
		c.head, c.next = c.next, c.head
	}
	c.next, c.serving, c.unread = c.next[:0], true, false
	c.watch.replaces = readsNothing
	return c.head
}

func (c *http1Conn) end(x *route.Exchange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopWatch()
	c.ended = true
	c.serving, c.unread = false, x.Unread()
	if cap(c.head) > maxIdleHead {
		c.head = nil
	}
}

func (c *http1Conn) CloseWrite() error { return upstream.CloseWrite(c.Conn) }

// Close first discards the rest of an unread request. Otherwise the kernel would reset the
// connection, and a client that sends its whole body before it reads would never see the response
// (RFC 9112, section 9.6).
func (c *http1Conn) Close() (err error) {
	c.closing.Do(func() {
		c.watch.cancel()
		c.mu.Lock()
		unread := c.unread
		c.mu.Unlock()
		if unread {
			go c.linger() // The listener waits until the client is closed.
		} else {
			err = c.Conn.Close()
		}
	})
	return err
}

func (c *http1Conn) linger() {
	defer c.Conn.Close()
	tcp := c.client.tcp
	_ = c.CloseWrite()
	_ = upstream.CloseWrite(c.client.belowTLS(c.Conn))
	buffer := upstream.Buffer()
	defer upstream.Recycle(buffer)
	for end := time.Now().Add(maxLinger); time.Now().Before(end); {
		_ = tcp.SetReadDeadline(time.Now().Add(route.Linger))
		if _, err := tcp.Read(buffer[:]); err != nil {
			return
		}
	}
}
