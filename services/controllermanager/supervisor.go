package controllermanager

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/wait"
	controllerv1 "github.com/musterhq/muster/proto/muster/controller/v1"
)

// poolRetry is how often a rejected pool is checked again, because the machine's addresses may change.
const poolRetry = 10 * time.Second

// Source says where a Supervisor gets the cluster settings.
type Source struct {
	// Live has the settings of the enclosing server. If it is nil, the Supervisor watches the settings through the API.
	Live *settings.Live
	// Flags are the settings that the flags of a standalone instance set.
	Flags settings.Values
	// CheckPool rejects a load balancer pool that conflicts with this machine's networks. It may be nil.
	CheckPool func(lbpool.Pool) error
}

// Supervisor runs a Manager, and replaces the Manager when a cluster setting of the controllers changes. The controllers
// keep no state that a watch cannot rebuild, so a replacement is the same as a failover.
type Supervisor struct {
	cfg     Config
	source  Source
	current atomic.Pointer[Manager] // nil until the settings are known
	metrics atomic.Pointer[prometheus.Registry]
}

// NewSupervisor returns a Supervisor whose Managers get cfg, except where the cluster settings override it.
func NewSupervisor(cfg Config, source Source) (*Supervisor, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	s := &Supervisor{cfg: cfg, source: source}
	s.metrics.Store(prometheus.NewRegistry())
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(currentMetrics{&s.metrics})
	}
	return s, nil
}

// Register adds the ControllerService to a server.
func (s *Supervisor) Register(r grpc.ServiceRegistrar) {
	controllerv1.RegisterControllerServiceServer(r, &service{manager: s.current.Load})
}

// Manager returns the current Manager, or nil before the first one has started.
func (s *Supervisor) Manager() *Manager { return s.current.Load() }

// Run returns after ctx is canceled and everything has stopped.
func (s *Supervisor) Run(ctx context.Context) error {
	if s.source.Live != nil {
		return s.follow(ctx, s.source.Live)
	}
	watcher := newSettingsWatcher(s.cfg.Client, s.source.Flags, s.cfg.Logger)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return watcher.run(ctx) })
	g.Go(func() error {
		// Controllers that started with the flags would undo what the settings ask for.
		if !wait.For(ctx, watcher.synced, wait.Forever) {
			return nil
		}
		return s.follow(ctx, watcher.live)
	})
	return g.Wait()
}

// choices are the fields of Config that the cluster settings override.
type choices struct {
	disable            []string
	pool               lbpool.Pool
	terminatedPods     int
	unreachableSeconds *int64
}

func (s *Supervisor) follow(ctx context.Context, live *settings.Live) error {
	chosen, _ := s.choose(live, s.cfg.LoadBalancerPool)
	for ctx.Err() == nil {
		m, err := s.replace(chosen)
		if err != nil {
			return err
		}
		term, stop := context.WithCancel(ctx)
		g, term := errgroup.WithContext(term)
		g.Go(func() error { return m.Run(term) })
		chosen = s.awaitChange(term, live, chosen)
		stop()
		if err := g.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func (s *Supervisor) replace(chosen choices) (*Manager, error) {
	registry := prometheus.NewRegistry()
	cfg := s.cfg
	cfg.Disable = chosen.disable
	cfg.LoadBalancerPool = chosen.pool
	cfg.TerminatedPodThreshold = chosen.terminatedPods
	cfg.UnreachableSeconds = chosen.unreachableSeconds
	cfg.Metrics = registry
	m, err := New(cfg)
	if err != nil {
		return nil, err
	}
	s.current.Store(m)
	s.metrics.Store(registry)
	return m, nil
}

// awaitChange returns the first choices that differ from the running ones, or the running ones when ctx ends.
func (s *Supervisor) awaitChange(ctx context.Context, live *settings.Live, running choices) choices {
	for logged := ""; ; {
		changed := live.Changed()
		next, err := s.choose(live, running.pool)
		if !reflect.DeepEqual(next, running) {
			s.cfg.Logger.Info("cluster settings changed; restarting the controllers", "identity", s.cfg.Identity)
			return next
		}
		retry := wait.Forever
		if err != nil {
			retry = poolRetry
		}
		if err != nil && err.Error() != logged {
			s.cfg.Logger.Error("applying the load balancer pool failed; keeping the previous pool", "identity", s.cfg.Identity, "error", err)
		}
		logged = fmt.Sprint(err)
		if !wait.For(ctx, changed, retry) {
			return running
		}
	}
}

// choose applies the settings to the flags. If this machine rejects the pool, it keeps the previous pool and returns the cause.
func (s *Supervisor) choose(live *settings.Live, previous lbpool.Pool) (chosen choices, rejected error) {
	set := live.Get()
	chosen = choices{
		disable:            settings.Or(set.Disable, s.cfg.Disable),
		pool:               settings.Or(set.LoadBalancerPool, s.cfg.LoadBalancerPool),
		terminatedPods:     settings.Or(set.TerminatedPodThreshold, s.cfg.TerminatedPodThreshold),
		unreachableSeconds: cmp.Or(set.UnreachableSeconds, s.cfg.UnreachableSeconds),
	}
	if s.source.CheckPool != nil && chosen.pool.String() != previous.String() {
		rejected = s.source.CheckPool(chosen.pool)
	}
	live.Fail(lbpool.PoolFlag, rejected)
	if rejected != nil {
		chosen.pool = previous
	}
	return chosen, rejected
}

// currentMetrics exposes the metrics of the current Manager.
type currentMetrics struct {
	registry *atomic.Pointer[prometheus.Registry]
}

// Describe implements prometheus.Collector.
func (currentMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c currentMetrics) Collect(out chan<- prometheus.Metric) { c.registry.Load().Collect(out) }
