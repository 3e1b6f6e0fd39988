package upstream

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/ingress/socket"
)

const (
	// maxIdleForUnsafe is how long a connection may have been idle to be used for a non-idempotent request.
	// Servers close idle connections after two seconds or more, and might do so just as the request is sent.
	maxIdleForUnsafe = time.Second
	// fastResponseTime is how long to wait for a response before watching the context and the timeouts. Most
	// responses arrive sooner, and then need neither a timer nor a callback.
	fastResponseTime = 100 * time.Millisecond
)

// conn is an HTTP/1.1 connection. Unlike those of http.Transport, it has no goroutines: the caller writes and
// reads.
type conn struct {
	net.Conn
	tcp       *socket.Conn
	endpoint  *Endpoint
	profile   profile
	in        *bufio.Reader
	out       *bufio.Writer
	idleSince time.Time
	// alarm is the deadline for reads while nothing is watched.
	alarm time.Time

	// The remaining fields describe the request in flight.
	ctx      context.Context
	timeouts ingressconfig.Timeouts
	quota    int64       // of bytes that may still be read
	unwatch  func() bool // nil while nothing is watched
	// head receives a copy of what is read while recording is set.
	head      []byte
	recording bool

	mu      sync.Mutex
	sending bool  // a goroutine writes the body
	sendErr error // that goroutine's error
}

func (b *Backend) connect(ctx context.Context, e *Endpoint, r *Request) (c *conn, reused bool, err error) {
	for c := e.take(b.profile); c != nil; c = e.take(b.profile) {
		if !r.Idempotent() && time.Since(c.idleSince) > maxIdleForUnsafe {
			c.abort()
			break
		}
		// Bytes that arrived since the last response would be mistaken for the response to this request.
		if c.quiet() {
			return c, true, nil
		}
		c.abort()
	}
	made, err := b.dial(ctx, "tcp", e, r.Timeouts.Connect, "http/1.1")
	if err != nil {
		return nil, false, err
	}
	c = &conn{Conn: made, endpoint: e, profile: b.profile}
	if secure, ok := made.(*tls.Conn); ok {
		made = secure.NetConn()
	}
	c.tcp, c.in, c.out = made.(*socket.Conn), bufio.NewReader(c), bufio.NewWriter(c)
	return c, false, nil
}

// quiet reports whether there is no unread data. The TLS layer may have buffered data, and a read with an
// expired deadline returns exactly that data.
func (c *conn) quiet() bool {
	if secure, ok := c.Conn.(*tls.Conn); ok {
		c.alarm = time.Unix(1, 0)
		_ = c.SetReadDeadline(c.alarm)
		if _, err := secure.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			return false
		}
	}
	return c.tcp.Quiet()
}

func (c *conn) abort() { c.tcp.Close() }

// begin prepares for a request. Writing a small request cannot block, because the send buffer is empty.
func (c *conn) begin(ctx context.Context, timeouts ingressconfig.Timeouts, small bool) {
	c.ctx, c.timeouts, c.quota = ctx, timeouts, maxHeaderBytes
	if _, limited := ctx.Deadline(); limited || !small || (timeouts.Read > 0 && timeouts.Read < 10*fastResponseTime) {
		c.watch()
	} else if time.Until(c.alarm) < fastResponseTime/2 {
		c.alarm = time.Now().Add(fastResponseTime)
		_ = c.SetReadDeadline(c.alarm)
	}
}

func (c *conn) watch() {
	c.alarm = time.Time{}
	_ = c.SetReadDeadline(c.alarm)
	c.unwatch = context.AfterFunc(c.ctx, c.abort)
}

// end reports whether the connection is still open, and was not aborted by its request's context.
func (c *conn) end() bool { return c.unwatch == nil || c.unwatch() }

// recycle returns a connection to the pool after a clean exchange.
func (c *conn) recycle() {
	if c.unwatch != nil {
		_ = c.SetDeadline(time.Time{})
	}
	c.ctx, c.unwatch = nil, nil
	c.endpoint.put(c)
}

// Read applies the read timeout, which does not run while the request is still being sent.
func (c *conn) Read(p []byte) (int, error) {
	if c.quota <= 0 {
		return 0, fmt.Errorf("the response headers exceed %d bytes", maxHeaderBytes)
	}
	if c.unwatch != nil && c.timeouts.Read > 0 {
		c.mu.Lock()
		if !c.sending {
			_ = c.SetReadDeadline(time.Now().Add(c.timeouts.Read))
		}
		c.mu.Unlock()
	}
	n, err := c.Conn.Read(p)
	c.quota -= int64(n)
	if c.recording {
		c.head = append(c.head, p[:n]...)
	}
	if err == nil || c.unwatch != nil || !errors.Is(err, os.ErrDeadlineExceeded) {
		return n, err
	}
	c.watch()
	if n > 0 {
		return n, nil
	}
	return c.Read(p)
}

func (c *conn) Write(p []byte) (int, error) {
	if c.unwatch != nil && c.timeouts.Write > 0 {
		_ = c.SetWriteDeadline(time.Now().Add(c.timeouts.Write))
	}
	return c.Conn.Write(p)
}
