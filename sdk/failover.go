package sdk

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// searchBurst and searchInterval are the retry budget of searches for a better server: a few immediately, and
	// then about one per interval. Each search costs the other servers a handshake.
	searchBurst, searchInterval = 4, 8 * time.Second
	// servingSearchInterval applies while calls fail on a server that reports itself healthy. The other servers are
	// then probably no better.
	servingSearchInterval = 2 * time.Minute
	// redialInterval is the budget's interval for trial connections to the address of a silent server. They rarely help,
	// and they delay the clients that have no connection at all.
	redialInterval = time.Minute
	// searchStagger is the time after which a search also tries the next server.
	searchStagger = 250 * time.Millisecond
)

// health is the result of a health check, from worst to best.
type health int

const (
	silent health = iota
	notServing
	serving
)

// checkHealth calls the health service. Any response, even Unimplemented, counts as serving, except NOT_SERVING.
func checkHealth(ctx context.Context, conn *grpc.ClientConn) health {
	resp, err := healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{}, grpc.WaitForReady(false))
	switch code := status.Code(err); {
	case code == codes.Unavailable, code == codes.DeadlineExceeded, code == codes.Canceled:
		return silent
	case resp.GetStatus() == healthv1.HealthCheckResponse_NOT_SERVING:
		return notServing
	}
	return serving
}

// budget is a retry budget of searchBurst attempts. The zero value is full.
type budget struct{ repaid time.Time }

func (b *budget) allows(interval time.Duration) bool {
	return time.Until(b.repaid) <= (searchBurst-1)*interval
}

func (b *budget) spend(interval time.Duration) {
	b.repaid = time.Now().Add(max(time.Until(b.repaid), 0) + wait.Jitter(interval))
}

// search looks for a better server on trial connections, while the client keeps its connection and its watches. If
// all servers are overloaded, the clients thus stay where they are. It is not safe for concurrent use.
type search struct {
	cfg   Config
	links *links
	// Each health has its own budget, so that a quorum loss does not delay the failover from a silent server.
	budgets [serving + 1]budget
	redials budget
}

// better returns a server that is serving, or at least healthier than that of a connection. It returns "" if there
// is none, or if the retry budget is spent.
func (s *search) better(ctx context.Context, k *link, than health) string {
	searches, interval := &s.budgets[than], searchInterval
	if than == serving {
		interval, than = servingSearchInterval, notServing
	}
	if !searches.allows(interval) {
		return ""
	}
	candidates := s.links.alternatives(k.address)
	// The address may be a load balancer, or only this connection may be broken.
	redial := than == silent && s.redials.allows(redialInterval)
	if redial || (than != silent && len(candidates) == 0) {
		candidates = append(candidates, k.address)
	}
	dials := &trialDials{from: k}
	defer func() {
		if dials.connected.Load() { // A search that has reached no server is free.
			searches.spend(interval)
		}
		if dials.down.Load() { // The connection is dead, so the client must notice quickly when the server is back.
			s.redials = budget{}
		} else if redial && dials.redialed.Load() {
			s.redials.spend(redialInterval)
		}
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var trials sync.WaitGroup
	found := make(chan string, len(candidates))
	for i, address := range candidates {
		trials.Go(func() {
			if wait.Sleep(ctx, time.Duration(i)*searchStagger) && s.try(ctx, dials, address, k.rtt.Timeout(connectTimeout)) > than {
				found <- address
				cancel()
			}
		})
	}
	trials.Wait()
	close(found)
	return <-found
}

// trialDials records what the dials of one search have cost the servers.
type trialDials struct {
	from      *link
	connected atomic.Bool // to any server
	// These describe the address of from.
	redialed, down atomic.Bool
}

// once returns a dialer for one connection. gRPC would dial again as soon as an attempt has timed out.
func (d *trialDials) once() func(context.Context, string) (net.Conn, error) {
	var used atomic.Bool
	return func(ctx context.Context, address string) (net.Conn, error) {
		if used.Swap(true) {
			return nil, net.ErrClosed
		}
		same := address == d.from.address
		// If the server's machine is reachable, a dial that times out has found a full listen queue.
		d.redialed.CompareAndSwap(false, same && d.from.acknowledged.Load())
		conn, err := d.from.owner.raw(ctx, address)
		if err == nil {
			d.connected.Store(true)
			d.redialed.CompareAndSwap(false, same)
		} else if same && (errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.EHOSTUNREACH)) {
			d.down.Store(true)
		}
		return conn, err
	}
}

// try checks a server's health on a new connection. Connecting and the check may each take timeout.
func (s *search) try(ctx context.Context, dials *trialDials, address string, timeout time.Duration) health {
	res := manual.NewBuilderWithScheme("muster")
	res.InitialState(state([]string{address}))
	conn, err := grpc.NewClient("muster:///"+address, transportOptions(s.cfg, res, dials.once(), timeout)...)
	if err != nil {
		return silent
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*timeout)
	defer cancel()
	return checkHealth(ctx, conn)
}
