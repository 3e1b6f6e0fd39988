package sdk

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/process/tick"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/sdk/exchange"
)

const (
	// minStall is the minimum duration of a timed-out call that counts as a server stall.
	minStall  = time.Second
	maxStalls = 2
	// singleServerTimeout is the minimum probe timeout if only one server is known.
	singleServerTimeout = 3 * time.Second
	// soleMemberTimeout replaces it if the cluster has no other server, not even behind a load balancer. The server
	// may only be overloaded, and the handshakes of all its clients would prevent its recovery. TCP detects a
	// broken network sooner: see unackedTimeout.
	soleMemberTimeout = 10 * time.Second
)

// maxProbeTimeout limits how far the probe timeout grows on an overloaded machine.
const maxProbeTimeout = 8 * time.Second

// quietTicks is the number of intervals that an idle connection may be silent before it is probed.
// singleServerQuietTicks applies if only one server is known, which must then respond to the probes of all clients.
const quietTicks, singleServerQuietTicks = 4, 20

// firstProbes is how often a new connection that seems slow is probed even if it is busy. The dial is its only
// sample, and may have been late for another reason.
const firstProbes = 3

// probe fails over from an unresponsive server. A killed process closes its connections, but a paused
// process or a broken network does not. Any response to a health check, even Unimplemented, counts as
// alive, except NOT_SERVING.
type probe struct {
	conn     *grpc.ClientConn
	links    *links
	interval time.Duration
	timeout  time.Duration
	waiting  atomic.Int64 // pending calls
	busyAt   atomic.Int64 // when waiting last rose from 0, as the time since created
	created  time.Time
	log      *slog.Logger

	soleMember atomic.Bool // the last member list had one server

	mu     sync.Mutex
	stalls int       // consecutive stalled calls
	leftAt time.Time // last failover; earlier calls went to another server
}

func newProbe(cfg Config, l *links, log *slog.Logger) *probe {
	p := &probe{links: l, interval: cfg.ProbeInterval, timeout: cfg.ProbeTimeout, created: time.Now(), log: log}
	p.interval = cmp.Or(p.interval, 250*time.Millisecond)
	p.timeout = cmp.Or(p.timeout, 750*time.Millisecond)
	return p
}

// watch is a client interceptor that tracks pending calls and their results.
func (p *probe) watch(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	// A server responds to these without a quorum, so success does not show that it can serve.
	switch method {
	case healthv1.Health_Check_FullMethodName, clusterv1.ClusterService_ListMembers_FullMethodName,
		viewv1.ControlPlaneService_GetControlPlane_FullMethodName:
		return call(ctx, method, req, reply, cc, opts...)
	}
	return p.during(ctx, func() error { return call(ctx, method, req, reply, cc, opts...) })
}

// during runs a call and records its result.
func (p *probe) during(ctx context.Context, call func() error) error {
	begun, server := time.Now(), p.links.current()
	if p.waiting.Add(1) == 1 {
		p.busyAt.Store(int64(begun.Sub(p.created)))
	}
	defer p.waiting.Add(-1)
	err := call()
	if errors.Is(err, exchange.ErrNoStream) {
		return err // the call never reached a server
	}
	p.ended(ctx, server, begun, err)
	return err
}

// ended counts consecutive calls that timed out or failed for lack of a leader, and fails over after two. A
// partitioned server responds to probes but to nothing else.
func (p *probe) ended(ctx context.Context, server string, begun time.Time, err error) {
	stalled := err != nil && (status.Code(err) == codes.DeadlineExceeded && time.Since(begun) > minStall ||
		apierrors.IsServiceUnavailable(fromGRPC(ctx, err)))
	if server == "" || server != p.links.current() || p.links.count() < 2 {
		return
	}
	p.mu.Lock()
	if begun.Before(p.leftAt) {
		stalled = false
	} else if !stalled {
		p.stalls = 0
	}
	leave := false
	if stalled {
		p.stalls++
		if leave = p.stalls >= maxStalls; leave {
			p.stalls, p.leftAt = 0, time.Now()
		}
	}
	p.mu.Unlock()
	if leave {
		p.log.Warn("server unavailable, reconnecting", "server", server, "reason", "consecutive requests timed out or returned 503", "error", err)
		p.links.leave(server)
	}
}

// pending reports whether a call awaits its response. It ignores a call that has only just begun, such as a
// lease renewal at the same tick.
func (p *probe) pending() bool {
	return p.waiting.Load() > 0 && time.Since(p.created)-time.Duration(p.busyAt.Load()) > p.interval/25
}

func (p *probe) run(ctx context.Context) {
	var last *link
	var reads int64
	timeout, quiet, healthy, probes := p.timeout, 0, 0, 0
	for tick.Wait(ctx, p.interval) {
		k := p.links.newest()
		if k == nil || p.conn.GetState() != connectivity.Ready {
			continue
		}
		if k != last {
			last, reads, quiet, probes = k, k.reads.Load(), 0, 0
			continue
		}
		limit, maxQuiet := timeout, quietTicks
		if p.links.count() < 2 {
			// There is no other server, and reconnecting helps only if this connection is dead.
			limit, maxQuiet = max(limit, singleServerTimeout), singleServerQuietTicks
			if p.soleMember.Load() {
				limit = max(limit, soleMemberTimeout)
			}
		}
		if probes >= firstProbes || k.rtt.Timeout(limit) == limit {
			if n := k.reads.Load(); n != reads {
				reads, quiet = n, 0
				continue
			}
			if quiet++; quiet < maxQuiet && !p.pending() {
				continue
			}
		}
		probes++
		if why := p.check(ctx, k, limit); why != "" && ctx.Err() == nil {
			p.log.Warn("server unavailable, reconnecting", "server", k.address, "reason", why)
			p.links.leave(k.address)
			// The machine may be overloaded, so allow more time for the next probe.
			timeout, healthy = min(timeout*3/2, maxProbeTimeout), 0
			continue
		}
		if healthy++; healthy > 30 {
			timeout, healthy = p.timeout, 0
		}
		reads, quiet = k.reads.Load(), 0
	}
}

// check probes the server. It returns the reason to fail over, or "" if there is none.
func (p *probe) check(ctx context.Context, k *link, lanTimeout time.Duration) string {
	start, reads, timeout := time.Now(), k.reads.Load(), k.rtt.Timeout(lanTimeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := healthv1.NewHealthClient(p.conn).Check(ctx, &healthv1.HealthCheckRequest{}, grpc.WaitForReady(false))
	if err == nil || status.Code(err) == codes.Unimplemented {
		k.observe(time.Since(start))
		if resp.GetStatus() == healthv1.HealthCheckResponse_NOT_SERVING {
			return "health check returned NOT_SERVING"
		}
		return ""
	}
	if timeout > lanTimeout && k.reads.Load() != reads {
		return "" // On a slow link, the response may be queued behind a large message.
	}
	if ctx.Err() != nil || status.Code(err) == codes.DeadlineExceeded {
		return "health check timed out after " + timeout.String()
	}
	return ""
}
