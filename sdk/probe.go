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
)

// quietTicks is the number of intervals that an idle connection may be silent before it is probed.
// singleServerQuietTicks applies if only one server is known, which must then respond to the probes of all clients.
// Its intervals are also singleServerFactor times as long, because nothing is gained by waking up more often.
const quietTicks, singleServerQuietTicks, singleServerFactor = 4, 5, 4

// firstProbes is how often a new connection that seems slow is probed even if it is busy. The dial is its only
// sample, and may have been late for another reason.
const firstProbes = 3

// probe fails over from an unresponsive server. A killed process closes its connections, but a paused
// process or a broken network does not.
type probe struct {
	conn     *grpc.ClientConn
	links    *links
	interval time.Duration
	timeout  time.Duration
	waiting  atomic.Int64 // pending calls
	busyAt   atomic.Int64 // when waiting last rose from 0, as the time since created
	created  time.Time
	log      *slog.Logger

	search  search
	failing chan *link // receives a connection whose calls keep failing; capacity 1
	// overdue is set while the server is silent after a probe's timeout, and is closed when that ends.
	overdue atomic.Pointer[chan struct{}]

	mu     sync.Mutex
	stalls int       // consecutive stalled calls
	leftAt time.Time // when stalls last reached maxStalls; earlier calls do not count
}

func newProbe(cfg Config, l *links, log *slog.Logger) *probe {
	p := &probe{links: l, interval: cfg.ProbeInterval, timeout: cfg.ProbeTimeout, created: time.Now(), log: log}
	p.search, p.failing = search{cfg: cfg, links: l}, make(chan *link, 1)
	p.interval = cmp.Or(p.interval, 250*time.Millisecond)
	p.timeout = cmp.Or(p.timeout, 750*time.Millisecond)
	return p
}

// watch is a client interceptor that tracks pending calls and their results.
func (p *probe) watch(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	// Calls wait here, or their retries would pile up at the stalled server.
	if overdue := p.overdue.Load(); overdue != nil && method != healthv1.Health_Check_FullMethodName {
		select {
		case <-*overdue:
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
	}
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

// ended counts consecutive calls that timed out or failed for lack of a leader, and looks for a better server
// after two. A partitioned server responds to probes but to nothing else.
func (p *probe) ended(ctx context.Context, server string, begun time.Time, err error) {
	stalled := err != nil && ((status.Code(err) == codes.DeadlineExceeded && time.Since(begun) > minStall) ||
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
		leave = p.stalls >= maxStalls
		if leave {
			p.stalls, p.leftAt = 0, time.Now()
		}
	}
	p.mu.Unlock()
	if leave {
		select {
		case p.failing <- p.links.newest():
		default:
		}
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
	quiet, probes := 0, 0
	for p.awaitTick(ctx) {
		k := p.links.newest()
		if k == nil || p.conn.GetState() != connectivity.Ready {
			continue
		}
		if k != last {
			last, reads, quiet, probes = k, k.reads.Load(), 0, 0
			continue
		}
		timeout, maxQuiet := p.timeout, quietTicks
		if p.links.count() < 2 {
			// There is no other server, and reconnecting helps only if this connection is dead.
			timeout, maxQuiet = max(timeout, singleServerTimeout), singleServerQuietTicks
		}
		if probes >= firstProbes || k.rtt.Timeout(timeout) == timeout {
			if n := k.reads.Load(); n != reads {
				reads, quiet = n, 0
				continue
			}
			quiet++
			if quiet < maxQuiet && !p.pending() {
				continue
			}
		}
		probes++
		if p.check(ctx, k, timeout) == notServing {
			// The second check keeps the connection if a quorum has returned to all servers in the meantime.
			if better := p.search.better(ctx, k, notServing); better != "" && p.check(ctx, k, timeout) == notServing {
				p.leave(k, better, "health check returned NOT_SERVING")
			}
		}
		reads, quiet = k.reads.Load(), 0
	}
}

// awaitTick waits for the next probe interval, and meanwhile fails over if calls keep failing. It returns false
// when ctx ends.
func (p *probe) awaitTick(ctx context.Context) bool {
	var due <-chan time.Time
	if interval := p.interval; interval > 0 {
		if p.links.count() < 2 {
			interval *= singleServerFactor
		}
		due = time.After(tick.Until(interval))
	}
	for {
		select {
		case <-ctx.Done():
			return false
		case <-due:
			return true
		case k := <-p.failing:
			p.leaveFailing(ctx, k)
		}
	}
}

func (p *probe) leaveFailing(ctx context.Context, k *link) {
	if k == nil || k != p.links.newest() {
		return
	}
	checking, cancel := context.WithTimeout(ctx, k.rtt.Timeout(p.timeout))
	defer cancel()
	if better := p.search.better(ctx, k, max(checkHealth(checking, p.conn), notServing)); better != "" {
		p.leave(k, better, "consecutive requests timed out or returned 503")
	}
}

// check probes the server, and returns when it responds or the connection closes. While the server sends nothing
// at all, check looks for a better one. It sends no further probe, which a stalled server would have to process later.
func (p *probe) check(ctx context.Context, k *link, lanTimeout time.Duration) health {
	start, timeout := time.Now(), k.rtt.Timeout(lanTimeout)
	checking, done := context.WithCancel(ctx)
	result := make(chan health, 1)
	go func() {
		defer done()
		result <- checkHealth(checking, p.conn)
	}()
	defer p.releaseCalls()
	for {
		reads := k.reads.Load()
		select {
		case h := <-result:
			if h != silent {
				k.observe(time.Since(start))
			}
			return h
		case <-time.After(timeout):
		}
		if k != p.links.newest() {
			done()
		} else if k.reads.Load() == reads {
			p.overdue.CompareAndSwap(nil, new(make(chan struct{})))
			if better := p.search.better(checking, k, silent); better != "" && k.reads.Load() == reads {
				p.leave(k, better, "health check timed out after "+timeout.String())
				done() // gRPC would repeat an unsent check on the next server, and calls would wait for its response.
			}
		} else {
			p.releaseCalls()
			if len(p.failing) > 0 { // The server sends, but may not receive.
				p.leaveFailing(checking, <-p.failing)
			}
		}
	}
}

func (p *probe) releaseCalls() {
	if overdue := p.overdue.Swap(nil); overdue != nil {
		close(*overdue)
	}
}

func (p *probe) leave(k *link, better, reason string) {
	if k == p.links.newest() {
		p.log.Warn("server unavailable, reconnecting", "server", k.address, "reason", reason, "to", better)
		p.links.leave(k.address, better)
	}
}
