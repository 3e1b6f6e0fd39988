package probe

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
)

// Config configures a Prober.
type Config struct {
	Container *corev1.Container
	IP        string // the pod's
	Exec      Exec
	// Call replaces network probes in simulations, and is nil otherwise.
	Call func(ip string) error
	// StartedAt is when the container started. Initial delays count from then.
	StartedAt time.Time
	// WasStarted and WasReady are the previous agent's results, so that an agent restart takes no container
	// out of service.
	WasStarted, WasReady bool
	// Healthcheck, if set, decides the container's readiness. WasHealth is the previous agent's result.
	Healthcheck *runtime.Healthcheck
	WasHealth   Health
	// ExecVerbatim is Exec without the expansion of variables, for the command of Healthcheck.
	ExecVerbatim Exec
	// Listens reports whether the pod accepts TCP connections from other pods. Nil means that it does.
	Listens func() bool
	// Hurry is how long after the start the startup and readiness probes run rapidly and without their initial
	// delay, until they first succeed. It is for a container that clients are waiting for.
	Hurry time.Duration
	// AwaitResume blocks while the pod is paused for a volume snapshot, and reports whether it was paused after
	// a time. It may be nil.
	AwaitResume func(ctx context.Context, since time.Time) bool
	// Changed is called when the result of Started, Ready, FailedProbe or the status of Health changes. Failed is called for every
	// failure and Warning.
	Changed func()
	Failed  func(kind string, reason error)
	// Counted is called for every probe. It may be nil.
	Counted func(kind string, result Result, took time.Duration)
	Logger  *slog.Logger // nil discards
}

// Prober runs the probes of one container.
type Prober struct {
	cfg       Config
	container *corev1.Container
	ending    atomic.Bool

	mu          sync.Mutex
	started     bool
	ready       bool
	failedProbe string // kind of the probe that requires a restart
	health      Health
}

// Kinds of probes, as messages name them.
const (
	Startup   = "Startup"
	Readiness = "Readiness"
	Liveness  = "Liveness"
)

// Needed reports whether a container has any probe.
func Needed(c *corev1.Container) bool {
	return c.StartupProbe != nil || c.ReadinessProbe != nil || c.LivenessProbe != nil
}

// New returns a Prober, which Run starts.
func New(cfg Config) *Prober {
	c := cfg.Container
	p := &Prober{
		cfg: cfg, container: c,
		started: c.StartupProbe == nil || cfg.WasStarted, ready: c.ReadinessProbe == nil || cfg.WasReady,
	}
	if cfg.Healthcheck != nil {
		p.health, p.ready = cfg.WasHealth, cfg.WasHealth.Status == Healthy
	}
	return p
}

// Ending signals that the container is terminating. Only the readiness probe continues.
func (p *Prober) Ending() { p.ending.Store(true) }

// Started reports whether the container has passed its startup probe.
func (p *Prober) Started() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.started
}

// Ready reports whether the container may receive traffic.
func (p *Prober) Ready() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.started && p.ready
}

// FailedProbe returns the kind of the probe whose failure requires a restart, or "".
func (p *Prober) FailedProbe() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failedProbe
}

// Grace returns the failed probe's terminationGracePeriodSeconds, or 0 to use the pod's.
func (p *Prober) Grace() time.Duration {
	c := p.container.LivenessProbe
	if p.FailedProbe() == Startup {
		c = p.container.StartupProbe
	}
	if c == nil || c.TerminationGracePeriodSeconds == nil {
		return 0
	}
	return time.Duration(*c.TerminationGracePeriodSeconds) * time.Second
}

// A container is probed as soon as it runs, so that it becomes ready as soon as it responds. Failures in the
// first second do not count: kubelet would not have probed it yet.
const (
	startupSlack = time.Second
	earlyRetry   = 50 * time.Millisecond
	// earlyExecRetry is longer, because a command costs far more than a connection.
	earlyExecRetry = 200 * time.Millisecond
)

func earlyDelay(c *corev1.Probe) time.Duration {
	if c.Exec != nil {
		return earlyExecRetry
	}
	return earlyRetry
}

// Run probes until ctx ends, or until a liveness or startup probe has failed.
func (p *Prober) Run(ctx context.Context) {
	if c := p.container.StartupProbe; c != nil && !p.Started() {
		if !p.loop(ctx, Startup, c, func(ok bool) bool {
			if ok {
				p.set(func() { p.started = true })
			} else {
				p.set(func() { p.failedProbe = Startup })
			}
			return true
		}) || p.FailedProbe() != "" {
			return
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var group sync.WaitGroup
	if p.cfg.Healthcheck != nil {
		group.Go(func() { p.checkHealth(ctx) })
	} else if c := p.container.ReadinessProbe; c != nil {
		group.Go(func() {
			p.loop(ctx, Readiness, c, func(ok bool) bool {
				p.set(func() { p.ready = ok })
				return false
			})
		})
	}
	if c := p.container.LivenessProbe; c != nil {
		group.Go(func() {
			p.loop(ctx, Liveness, c, func(ok bool) bool {
				if !ok {
					p.set(func() { p.failedProbe = Liveness })
					cancel()
				}
				return !ok
			})
		})
	}
	group.Wait()
}

func (p *Prober) set(change func()) {
	p.mu.Lock()
	started, ready, failedProbe, health := p.started, p.ready, p.failedProbe, p.health.Status
	change()
	same := started == p.started && ready == p.ready && failedProbe == p.failedProbe && health == p.health.Status
	p.mu.Unlock()
	if !same {
		p.cfg.Changed()
	}
}

// loop probes, and calls verdict each time a threshold is reached. It returns true when
// verdict does, and false when ctx ends or the probe is needed no more.
func (p *Prober) loop(ctx context.Context, kind string, c *corev1.Probe, verdict func(ok bool) bool) bool {
	threshold := func(n, otherwise int32) int {
		return int(cmp.Or(n, otherwise))
	}
	if kind != Liveness && p.hurry(ctx, c) && verdict(true) {
		return true
	}
	delay := time.Until(p.cfg.StartedAt.Add(time.Duration(c.InitialDelaySeconds) * time.Second))
	good, bad, warned := 0, 0, false
	begin := time.Now()
	for {
		if !wait.Sleep(ctx, delay) {
			return false
		}
		if kind != Readiness && p.ending.Load() {
			return false
		}
		delay = seconds(c.PeriodSeconds, 10)
		sent := time.Now()
		err := p.aroundPause(ctx, p.regular(c))
		unknown, warning := (*UnknownError)(nil), (*Warning)(nil)
		if p.cfg.Counted != nil && ctx.Err() == nil {
			p.cfg.Counted(kind, resultOf(err), time.Since(sent))
		}
		switch {
		case ctx.Err() != nil:
			return false
		case errors.As(err, &warning):
			good, bad = good+1, 0
			if !warned { // The text may differ each time.
				p.cfg.Failed(kind, err)
			}
			warned = true
		case err == nil:
			good, bad = good+1, 0
		case time.Since(begin) < startupSlack:
			delay = earlyDelay(c)
			continue
		case errors.As(err, &unknown):
			p.cfg.Failed(kind, err) // It counts neither as a failure nor as a success.
			continue
		default:
			good, bad = 0, bad+1
			p.cfg.Failed(kind, err)
		}
		if (good >= threshold(c.SuccessThreshold, 1) && verdict(true)) || (bad >= threshold(c.FailureThreshold, 3) && verdict(false)) {
			return true
		}
	}
}

// hurry probes until the first success, at intervals of a tenth of the container's age. Failures do not count.
func (p *Prober) hurry(ctx context.Context, c *corev1.Probe) bool {
	for p.cfg.Hurry > 0 && time.Since(p.cfg.StartedAt) < p.cfg.Hurry {
		if passed(p.once(ctx, p.regular(c))) {
			return true
		}
		delay := min(max(time.Since(p.cfg.StartedAt)/10, 10*time.Millisecond), time.Second)
		if !wait.Sleep(ctx, delay) {
			return false
		}
	}
	return false
}

// action is a probe's handler, with its timeout and the function that runs its command.
type action struct {
	*corev1.Probe
	limit time.Duration
	exec  Exec
}

func (p *Prober) regular(c *corev1.Probe) action {
	return action{c, seconds(c.TimeoutSeconds, 1), p.cfg.Exec}
}

// aroundPause runs a probe while the pod is not paused. A probe that fails during a pause is repeated, but only
// once, so that frequent pauses cannot hide a container that hangs.
func (p *Prober) aroundPause(ctx context.Context, c action) error {
	if p.cfg.AwaitResume == nil {
		return p.once(ctx, c)
	}
	p.cfg.AwaitResume(ctx, time.Now())
	sent := time.Now()
	err := p.once(ctx, c)
	if err != nil && p.cfg.AwaitResume(ctx, sent) {
		return p.once(ctx, c)
	}
	return err
}

// once runs one probe, and converts a panic to an UnknownError.
func (p *Prober) once(ctx context.Context, c action) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = &UnknownError{panics.Report(p.cfg.Logger, "probing a container", cause)}
		}
	}()
	if c.Exec == nil && p.cfg.Call != nil {
		return p.cfg.Call(p.cfg.IP)
	}
	return within(ctx, c.limit, c.Probe, p.cfg.IP, p.container, c.exec)
}
