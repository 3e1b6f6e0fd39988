package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/transport/connqueue"
	"github.com/musterhq/muster/services/ingress/proxyprotocol"
	"github.com/musterhq/muster/services/ingress/socket"
)

// newConnGracePeriod is how long a new connection has to send its request after its port closes.
const newConnGracePeriod = time.Second

// tcpListener is a TCP port. Its protocol is looked up for each connection.
type tcpListener struct {
	*net.TCPListener
	proxy        *Proxy
	frontendPort frontendPort
	tls          *tls.Config
	http         *http.Server
	queue        *connqueue.Listener // what the HTTP server accepts from
	// ctx ends when the drain period is over.
	ctx     context.Context
	cancel  context.CancelFunc
	clients sync.WaitGroup
}

func (p *Proxy) listenTCP(at frontendPort, local netip.AddrPort) (listener, error) {
	var config net.ListenConfig
	// Multipath TCP sockets lack TCP_USER_TIMEOUT, which detects clients that stop reading.
	config.SetMultipathTCP(false)
	tcp, err := config.Listen(context.Background(), "tcp", net.TCPAddrFromAddrPort(local).String())
	if err != nil {
		return nil, err
	}
	l := &tcpListener{TCPListener: tcp.(*net.TCPListener), proxy: p, frontendPort: at}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.tls = &tls.Config{GetConfigForClient: l.choose}
	l.queue = connqueue.New(tcp.Addr())
	l.http = l.newServer()
	return l, nil
}

func (l *tcpListener) addr() netip.AddrPort { return l.Addr().(*net.TCPAddr).AddrPort() }

func (l *tcpListener) serve() {
	var server sync.WaitGroup
	// Serve returns at shutdown. The queue has no other errors.
	server.Go(func() { _ = l.http.Serve(l.queue) })
	for {
		tcp, err := l.AcceptTCP()
		if errors.Is(err, net.ErrClosed) {
			break
		}
		if err != nil {
			// The most likely cause is a lack of file descriptors, which lasts until clients disconnect.
			l.proxy.config.Logger.Warn("accepting a connection failed", "address", l.addr(), "error", err)
			<-time.After(100 * time.Millisecond)
			continue
		}
		l.admit(tcp)
	}
	l.drain()
	server.Wait()
}

func (l *tcpListener) admit(tcp *net.TCPConn) {
	p := l.proxy
	p.accepted.Add(1)
	if p.connections.Add(1) > int64(p.config.MaxConnections) {
		p.connections.Add(-1)
		p.dropped.WithLabelValues("connection").Inc()
		tcp.Close()
		return
	}
	stop := context.AfterFunc(l.ctx, func() { tcp.Close() })
	c := &client{Conn: socket.New(tcp), tcp: tcp, closed: func() {
		stop()
		p.connections.Add(-1)
		l.clients.Done()
	}}
	l.clients.Add(1)
	l.clients.Go(func() { l.dispatch(c) })
}

// dispatch serves a connection with the protocol of its port.
func (l *tcpListener) dispatch(c *client) {
	p := l.proxy
	stream, secure := p.table.protocolAt(l.frontendPort)
	if len(p.config.ProxyProtocol) > 0 && p.config.ProxyProtocol.Has(c.address()) {
		// A TCP stream can start with any bytes or with none, so there the header is required.
		if err := c.readProxyHeader(p.config.HeaderTimeout); err != nil && (stream != nil || !errors.Is(err, proxyprotocol.ErrAbsent)) {
			if !errors.Is(err, io.EOF) { // as after a TCP health check
				p.dropped.WithLabelValues("proxy_header").Inc()
				p.rejectionLog.Do(func() {
					p.config.Logger.Info("closed a connection without a valid PROXY header", "client", c.address(), "port", l.frontendPort.Number, "error", err)
				})
			}
			c.Close()
			return
		}
	}
	switch {
	case stream != nil:
		l.relay(c, c.tcp, stream)
	case secure:
		l.handshake(c)
	default:
		l.enqueueHTTP(c, c)
	}
}

// drain lets clients finish, and disables HTTP keep-alive so that they reconnect elsewhere.
func (l *tcpListener) drain() {
	limit := l.proxy.config.Drain
	defer time.AfterFunc(limit, l.cancel).Stop()
	defer l.cancel()
	gone := make(chan struct{})
	go func() {
		l.clients.Wait()
		close(gone)
	}()
	// Shutdown drops the requests that have not started, so wait first.
	l.http.SetKeepAlivesEnabled(false)
	select {
	case <-gone:
	case <-time.After(min(newConnGracePeriod, limit/2)):
	}
	// If Shutdown times out, the end of ctx closes the remaining connections.
	_ = l.http.Shutdown(l.ctx)
	l.queue.Close()
	<-gone
}
