package localapi

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/rtt"
)

const (
	checkInterval = 200 * time.Millisecond
	// checkTimeout is how long a server may take to respond before it gets no new connections. A paused
	// server accepts connections but does not respond.
	checkTimeout = time.Second
	// readyEvery is the number of liveness checks per readiness check, which costs a message between servers.
	// A server without a leader responds slowly, so exceeding readyTimeout also means not ready.
	readyEvery   = 5
	readyTimeout = 300 * time.Millisecond
	// linger is how long checks continue after the last client disconnects, so that the next client, as in a
	// script, does not wait for them.
	linger = 5 * time.Second
	// maxTimeouts is how many consecutive checks must time out before a server's connections are closed. A busy
	// server misses single checks, and its clients cannot repeat a write or resume a kubectl exec.
	maxTimeouts = 5
)

// state is the health of a server; higher is better.
type state int

const (
	unknown state = iota
	dead
	slow  // missed a check, but keeps its connections
	alive // but not ready, for example without a leader
	ready
)

func (s state) String() string { return [...]string{"unknown", "dead", "slow", "alive", "ready"}[s] }

// backend is an API server. Balancer.mu guards all fields except address, connect and rtt.
type backend struct {
	address string
	connect func(ctx context.Context, network, address string) (net.Conn, error)
	rtt     *rtt.Estimator // extends all timeouts on a slow link
	// listed is false for a former server that still has connections.
	listed   bool
	state    state
	timeouts int                   // consecutive checks without a response
	conns    map[net.Conn]struct{} // closed when the server stops responding
}

func (s *backend) compare(other *backend) int { return strings.Compare(s.address, other.address) }

// check probes a server for as long as it is in use.
func (b *Balancer) check(ctx context.Context, s *backend) {
	client := s.newProbeClient()
	defer client.CloseIdleConnections()
	isReady := false
	for n := 0; b.inUse(ctx, s); n++ {
		start := time.Now()
		err := s.probe(ctx, client, "/livez", checkTimeout)
		if err == nil {
			s.rtt.Observe(time.Since(start))
		}
		if err == nil && n%readyEvery == 0 {
			isReady = s.probe(ctx, client, "/readyz", readyTimeout) == nil
		}
		switch {
		case ctx.Err() != nil:
		case err == nil && isReady:
			b.setState(s, ready, nil)
		case err == nil, errors.Is(err, errUnhealthy):
			b.setState(s, alive, err)
		case isClosed(err):
			n = -1 // when it responds again, it may not be ready yet
			b.setState(s, dead, err)
		default:
			n = -1
			b.setState(s, slow, err)
		}
		wait.Sleep(ctx, checkInterval)
	}
}

// inUse reports whether a server is in use or may be soon. If not, it removes the backend.
func (b *Balancer) inUse(ctx context.Context, s *backend) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	used := s.listed && (b.clients > 0 || time.Since(b.left) < linger)
	if ctx.Err() == nil && (used || len(s.conns) > 0) {
		return true
	}
	delete(b.backends, s.address)
	return false
}

// setState records a probe result. It closes the connections to a server that stays slow, if another server is ready:
// otherwise the clients could only lose their requests. A server that refuses connections is either finishing its
// open requests or has exited, so its connections are left alone.
func (b *Balancer) setState(s *backend, now state, cause error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now == slow {
		s.timeouts++
	} else {
		s.timeouts = 0
	}
	if s.timeouts >= maxTimeouts && b.hasAlternative(s) {
		now = dead
		for conn := range s.conns {
			_ = conn.Close()
		}
	}
	was := s.state
	s.state = now
	if was == now {
		return
	}
	close(b.changed)
	b.changed = make(chan struct{})
	if was != unknown || now < alive {
		b.logger.Info("API server state changed", "address", s.address, "state", now, "previous", was, "cause", cause)
	}
}

// hasAlternative reports whether another server can serve requests. The caller holds b.mu.
func (b *Balancer) hasAlternative(s *backend) bool {
	for _, other := range b.backends {
		if other != s && other.listed && other.state == ready {
			return true
		}
	}
	return false
}

// track records a connection. It returns false if the server has been marked dead in the meantime.
func (b *Balancer) track(s *backend, conn net.Conn) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s.state == dead {
		return false
	}
	s.conns[conn] = struct{}{}
	return true
}

func (b *Balancer) forget(s *backend, conn net.Conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(s.conns, conn)
}

// closeErrors are the errors that a client gets from a server that closes its listener.
var closeErrors = []error{syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.EPIPE, io.EOF, io.ErrUnexpectedEOF}

func isClosed(err error) bool {
	return slices.ContainsFunc(closeErrors, func(end error) bool { return errors.Is(err, end) })
}

// newProbeClient reuses its connection: five handshakes per second would be a sixth of an idle server's CPU
// time. It skips verification because it only tests liveness; clients verify the server end to end.
func (s *backend) newProbeClient() *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
			MaxConnsPerHost: 1,
			DialContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dial(ctx, checkTimeout) },
		},
	}
}

// errUnhealthy means that a server responded to a probe with a failure.
var errUnhealthy = errors.New("server reports that it is unhealthy")

func (s *backend) dial(ctx context.Context, timeout time.Duration) (net.Conn, error) {
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, s.rtt.Timeout(timeout))
	defer cancel()
	conn, err := s.connect(ctx, "tcp", s.address)
	if err == nil {
		s.rtt.Observe(time.Since(start))
	}
	return conn, err
}

func (s *backend) probe(ctx context.Context, client *http.Client, path string, timeout time.Duration) error {
	ctx, cancel := s.rtt.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, "https://"+s.address+path, http.NoBody)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		err = errUnhealthy
	}
	return errors.Join(err, response.Body.Close())
}
