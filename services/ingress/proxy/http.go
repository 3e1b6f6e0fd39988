package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/services/ingress/route"
)

const (
	// maxHeaderBytes limits the request line and headers, as in nginx.
	maxHeaderBytes = 32 << 10
	// keepAlive is how long a connection may wait for its next request.
	keepAlive = 75 * time.Second

	challengePath = "/.well-known/acme-challenge/"
)

// clientKey has the *client in the context of a request.
type clientKey struct{}

func (l *tcpListener) newServer() *http.Server {
	s := &http.Server{
		Handler: l, Protocols: &http.Protocols{}, HTTP2: &http.HTTP2Config{MaxConcurrentStreams: 128},
		MaxHeaderBytes: maxHeaderBytes, ReadHeaderTimeout: l.proxy.config.HeaderTimeout, IdleTimeout: keepAlive,
		// Any client can trigger these log lines.
		ErrorLog:    slog.NewLogLogger(l.proxy.config.Logger.Handler(), slog.LevelDebug),
		BaseContext: func(net.Listener) context.Context { return l.ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			switch conn := c.(type) {
			case *tls.Conn:
				c = clientOf(conn.NetConn())
			case *http1Conn:
				c, ctx = conn.client, conn.context(ctx)
			case secureHTTP1Conn:
				c, ctx = conn.client, conn.context(ctx)
			}
			return context.WithValue(ctx, clientKey{}, c)
		},
	}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetHTTP2(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	return s
}

// enqueueHTTP passes conn, which is the client's socket or a TLS layer on it, to the HTTP server.
func (l *tcpListener) enqueueHTTP(c *client, conn net.Conn) {
	c.about = route.NewClient(c.address(), l.frontendPort.Number, c.vhost != nil)
	if c.vhost == nil && c.relayed.Destination.Port() == 443 {
		// The load balancer has terminated TLS.
		c.about = route.NewClient(c.address(), 443, true)
	}
	// The kernel closes a connection whose client stops reading, which saves a timer on each write. This fails
	// only for a closed socket.
	if raw, err := c.tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(route.ClientTimeout.Milliseconds()))
		})
	}
	switch secure, ok := conn.(*tls.Conn); {
	case !ok:
		c.http1 = newHTTP1Conn(conn, c)
		conn = c.http1
	case secure.ConnectionState().NegotiatedProtocol != "h2":
		c.http1 = newHTTP1Conn(conn, c)
		conn = secureHTTP1Conn{c.http1}
	}
	if !l.queue.Put(conn, nil) {
		conn.Close()
	}
}

// ServeHTTP implements http.Handler.
func (l *tcpListener) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer l.report()
	c := r.Context().Value(clientKey{}).(*client)
	x, ok := route.Begin(w, r, l.proxy.config.Trusted.Behind(&c.about, r), l.proxy.unrouted)
	if c.http1 != nil {
		// After a request of unencrypted HTTP/2, recording never resumes.
		if head := c.http1.begin(r.ProtoMajor == 1 && x.ReadsNothing()); r.ProtoMajor == 1 {
			x.Head = head
			defer c.http1.end(x)
		}
	}
	defer x.End(l.proxy.log)
	if !ok || l.challenge(x) {
		return
	}
	found, status := l.find(x, c)
	if found != nil {
		found.Serve(x)
		return
	}
	if status == http.StatusOK {
		x.WriteHeader(status)
		return
	}
	if status == http.StatusMisdirectedRequest && r.ProtoMajor == 1 {
		x.Header().Set("Connection", "close")
	}
	x.Reject(status)
}

// report logs a panic as an internal error, and aborts the request.
func (l *tcpListener) report() {
	if cause := recover(); cause != nil {
		if err, _ := cause.(error); !errors.Is(err, http.ErrAbortHandler) {
			_ = panics.Report(l.proxy.config.Logger, "serve a request", cause)
		}
		panic(http.ErrAbortHandler)
	}
}

func (l *tcpListener) challenge(x *route.Exchange) (answered bool) {
	token, is := strings.CutPrefix(x.Path(), challengePath)
	if !is || (l.frontendPort.Number != 80 && l.frontendPort.Number != 443) {
		return false
	}
	answer, known := l.proxy.table.answer(challenge{l.frontendPort.frontend, x.Host, token})
	if known {
		x.Header().Set("Content-Type", "text/plain")
		_, _ = io.WriteString(x, answer)
	}
	return known
}
