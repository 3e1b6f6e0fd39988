package proxy

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/internal/process/wait"
)

// Config configures a Runner.
type Config struct {
	Applier Applier
	// Rules computes the desired rules. It is called from Run's goroutine.
	Rules  func() Rules
	Logger *slog.Logger
	// Interval is the minimum time between two Syncs; 20 ms if zero. A burst of changes costs one Sync per
	// interval.
	Interval time.Duration
	// Resync is how often the rules are computed and applied without a Notify; 30 s if zero.
	Resync time.Duration
	// Stable, if set, is called after each Sync. It suspends the resync by reporting that any change to the
	// rules will cause a Notify.
	Stable func() bool
	// MaxBackoff bounds the backoff after failed Syncs; 10 s if zero.
	MaxBackoff time.Duration
	// Metrics registers the runner's metrics; it may be nil.
	Metrics prometheus.Registerer
	// Applied, if set, is called from Run's goroutine after each successful Sync.
	Applied func()
}

// Runner keeps the kernel's rules in sync with the cluster.
type Runner struct {
	cfg     Config
	changed chan struct{}
	synced  chan struct{}
	// took and failures are the Sync metrics.
	took     prometheus.Histogram
	failures prometheus.Counter
	// applied is the time of the last successful Sync, relative to made.
	made    time.Time
	applied atomic.Int64
	// idle is true while no Sync is due and the resync is suspended.
	idle atomic.Bool
}

// NewRunner checks the configuration.
func NewRunner(cfg Config) (*Runner, error) {
	if cfg.Applier == nil || cfg.Rules == nil || cfg.Logger == nil {
		return nil, errors.New("new proxy runner: applier, rules and logger are required")
	}
	cfg.Interval = cmp.Or(cfg.Interval, 20*time.Millisecond)
	cfg.Resync = cmp.Or(cfg.Resync, 30*time.Second)
	cfg.MaxBackoff = cmp.Or(cfg.MaxBackoff, 10*time.Second)
	cfg.Logger = cfg.Logger.With("component", "proxy", "mode", cfg.Applier.Mode())
	r := &Runner{
		cfg: cfg, changed: make(chan struct{}, 1), synced: make(chan struct{}), made: time.Now(),
		took: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "kubeproxy_sync_proxy_rules_duration_seconds", Help: "SyncProxyRules latency in seconds", Buckets: prometheus.ExponentialBuckets(0.001, 2, 15),
		}),
		failures: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "muster_proxy_sync_failures_total", Help: "Number of failed attempts to apply the Service rules.",
		}),
	}
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(r.took, r.failures)
	}
	return r, nil
}

// Notify signals that the result of Rules may have changed. It never blocks, and is safe for concurrent use.
func (r *Runner) Notify() { wait.Notify(r.changed) }

// Synced is closed when the first Sync has succeeded.
func (r *Runner) Synced() <-chan struct{} { return r.synced }

// Healthy reports whether a Sync has succeeded recently or none is due. It tolerates one failed resync.
func (r *Runner) Healthy() bool {
	return r.idle.Load() || time.Since(r.made)-time.Duration(r.applied.Load()) <= 2*r.cfg.Resync+r.cfg.MaxBackoff
}

// Run applies the rules immediately and after every change, until ctx ends. The rules remain when it returns,
// so that a restart of the agent does not break connections.
func (r *Runner) Run(ctx context.Context) error {
	var failures int
	for ctx.Err() == nil {
		start := time.Now()
		err := r.cfg.Applier.Sync(ctx, r.cfg.Rules())
		switch {
		case err == nil:
			failures = 0
			r.applied.Store(int64(time.Since(r.made)))
			r.markSynced()
			if r.cfg.Applied != nil {
				r.cfg.Applied()
			}
		case ctx.Err() == nil:
			failures++
			r.failures.Inc()
			r.cfg.Logger.Error("service rule sync failed", "error", err, "attempt", failures)
		}
		r.took.Observe(time.Since(start).Seconds())
		r.cfg.Logger.Debug("synced", "duration", time.Since(start))
		r.wait(ctx, failures)
	}
	return nil
}

func (r *Runner) markSynced() {
	select {
	case <-r.synced:
	default:
		close(r.synced)
	}
}

// wait returns when the next Sync is due: Interval after the last one and a
// change or a resync, or the back-off after a failure.
func (r *Runner) wait(ctx context.Context, failures int) {
	if failures > 0 {
		wait.Sleep(ctx, wait.Exponential(r.cfg.Interval, r.cfg.MaxBackoff, failures))
		return
	}
	wait.Sleep(ctx, r.cfg.Interval)
	resync := r.cfg.Resync
	if r.cfg.Stable != nil && r.cfg.Stable() {
		resync = wait.Forever
		r.idle.Store(true)
		defer r.idle.Store(false)
		defer func() { r.applied.Store(int64(time.Since(r.made))) }() // The rules were current until now.
	}
	wait.For(ctx, r.changed, resync)
}
