// Package localapi is a TCP load balancer that forwards connections to a healthy API server. It does not
// terminate TLS, so it needs no credentials and cannot read the traffic.
package localapi

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/transport/rtt"
)

const (
	// After dialTimeout, the next server is tried. The last one gets lastDialTimeout, because a machine that is short of
	// CPU time can miss dialTimeout, and the client would lose its request.
	dialTimeout, lastDialTimeout = 500 * time.Millisecond, 5 * time.Second
	// maxClients limits concurrent clients; others wait. Each uses two file descriptors, and any local user
	// can connect.
	maxClients = 1000
)

// Balancer forwards each connection to one of several servers. It closes the connections to an unresponsive
// server if clients can reconnect to another. Servers are probed only while the balancer has clients.
type Balancer struct {
	servers func() []string
	logger  *slog.Logger
	checks  sync.WaitGroup

	mu       sync.Mutex
	backends map[string]*backend       // by address: the servers being probed
	rtts     map[string]*rtt.Estimator // by address; kept while no server is probed
	clients  int
	left     time.Time     // when the last client left
	changed  chan struct{} // closed at the next state change of a server
	next     int
}

// New returns a balancer for the host:port addresses that servers returns. servers is called for each
// connection and must not block.
func New(logger *slog.Logger, servers func() []string) *Balancer {
	return &Balancer{
		servers: servers, logger: logger.With("component", "balancer"),
		backends: map[string]*backend{}, rtts: map[string]*rtt.Estimator{}, changed: make(chan struct{}),
	}
}

// Run accepts on lis until ctx ends.
func (b *Balancer) Run(ctx context.Context, lis net.Listener) error {
	group, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, func() { _ = lis.Close() })()
	defer b.checks.Wait()
	group.SetLimit(1 + maxClients)
	group.Go(func() error {
		for {
			conn, err := lis.Accept()
			if err != nil {
				if ctx.Err() != nil {
					return nil
				}
				return err
			}
			group.Go(func() error { b.serve(ctx, conn); return nil })
		}
	})
	return group.Wait()
}

func (b *Balancer) serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	b.enter(ctx)
	defer b.leave()
	hello := &hello{client: client}
	var tried []*backend
	// If a server has closed its listener in the meantime, try the next.
	for !hello.done {
		s := b.choose(ctx, tried)
		if s == nil {
			return
		}
		tried = append(tried, s)
		b.proxyTo(ctx, s, hello, b.dialTimeout(tried))
	}
}

// dialTimeout returns the timeout for the last of the tried servers.
func (b *Balancer) dialTimeout(tried []*backend) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.backends {
		if s.listed && s.state != dead && !slices.Contains(tried, s) {
			return dialTimeout
		}
	}
	return lastDialTimeout
}

// proxyTo connects the client to a server until either side closes.
func (b *Balancer) proxyTo(ctx context.Context, s *backend, hello *hello, timeout time.Duration) {
	server, err := s.dial(ctx, timeout)
	if err != nil {
		return
	}
	defer server.Close()
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if !b.track(s, server) {
		return
	}
	defer b.forget(s, server)
	if hello.replay(server) {
		var done sync.WaitGroup
		done.Go(func() { pipe(server, hello.client) })
		done.Go(func() { pipe(hello.client, server) })
		done.Wait()
	}
}

// pipe copies one direction and propagates EOF.
func pipe(to, from net.Conn) {
	_, err := io.Copy(to, from)
	if half, ok := to.(*net.TCPConn); ok && err == nil {
		_ = half.CloseWrite()
		return
	}
	if err != nil && !errors.Is(err, net.ErrClosed) {
		_ = from.Close()
	}
	_ = to.Close()
}

// enter registers a client and starts probing the servers.
func (b *Balancer) enter(ctx context.Context) {
	addresses := b.servers()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clients++
	for _, s := range b.backends {
		s.listed = slices.Contains(addresses, s.address)
	}
	maps.DeleteFunc(b.rtts, func(address string, _ *rtt.Estimator) bool { return !slices.Contains(addresses, address) })
	for _, address := range addresses {
		if b.rtts[address] == nil {
			b.rtts[address] = new(rtt.Estimator)
		}
		if b.backends[address] == nil {
			s := &backend{address: address, rtt: b.rtts[address], listed: true, conns: map[net.Conn]struct{}{}}
			s.connect = new(net.Dialer).DialContext
			b.backends[address] = s
			b.checks.Go(func() { b.check(ctx, s) })
		}
	}
}

func (b *Balancer) leave() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clients--
	b.left = time.Now()
}

// choose returns the next ready server as soon as one is known, or else a live server, which can explain to
// the client why it is not ready, or else a slow server. It returns nil if no server is left.
func (b *Balancer) choose(ctx context.Context, tried []*backend) *backend {
	for {
		best, changed := b.best(tried)
		if changed == nil {
			return best
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// best returns the best server, or nil if none is left. If a server that has not been checked yet
// may be better, it instead returns a channel that is closed when more is known.
func (b *Balancer) best(tried []*backend) (best *backend, changed <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var left []*backend
	for _, s := range b.backends {
		if s.listed && !slices.Contains(tried, s) {
			left = append(left, s)
		}
	}
	slices.SortFunc(left, func(a, b *backend) int { return a.compare(b) })
	b.next++
	pending := false
	for i := range left {
		s := left[(b.next+i)%len(left)]
		pending = pending || s.state == unknown
		if s.state > dead && (best == nil || s.state > best.state) {
			best = s
		}
	}
	if pending && (best == nil || best.state != ready) {
		return nil, b.changed
	}
	return best, nil
}
