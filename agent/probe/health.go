package probe

import (
	"cmp"
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/process/wait"
)

// HealthStatus is the status of a health check, as in Docker.
type HealthStatus int

// A container is Starting until its check has passed once, or has used up its retries.
const (
	Starting HealthStatus = iota
	Healthy
	Unhealthy
)

// Health is the result of a container's health check.
type Health struct {
	Status HealthStatus
	// Output is that of the last check while the container is Unhealthy.
	Output string
}

const (
	// minInterval limits the load that a check can put on the runtime, which the pod's CPU limit does not cover.
	minInterval = 100 * time.Millisecond
	// Early checks run at intervals of a tenth of the container's age, within these bounds.
	minEarlyInterval, maxEarlyInterval = 25 * time.Millisecond, 5 * time.Second
)

// Health returns the result of Config.Healthcheck.
func (p *Prober) Health() Health {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.health
}

func (p *Prober) setHealth(h Health) {
	p.set(func() { p.health, p.ready = h, h.Status == Healthy })
}

// checkHealth runs the health check on Docker's schedule until ctx ends. Only the failures of that schedule count.
func (p *Prober) checkHealth(ctx context.Context) {
	h, check := p.cfg.Healthcheck, p.healthAction()
	failures, took := 0, time.Duration(0)
	for last := p.cfg.StartedAt; ; last = time.Now() {
		due := last.Add(p.healthInterval(last))
		if p.Health().Status == Starting && p.checkEarly(ctx, check, due, took) {
			failures = 0
			p.setHealth(Health{Status: Healthy})
			continue
		}
		if !wait.Sleep(ctx, time.Until(due)) {
			return
		}
		sent := time.Now()
		err := p.aroundPause(ctx, check)
		if ctx.Err() != nil {
			return
		}
		took = time.Since(sent)
		if p.cfg.Counted != nil {
			p.cfg.Counted(Readiness, resultOf(err), took)
		}
		switch {
		case passed(err):
			failures = 0
			p.setHealth(Health{Status: Healthy})
		case p.inStartPeriod(sent):
		case causedByNode(err):
			p.cfg.Failed(Readiness, err)
		default:
			p.cfg.Failed(Readiness, err)
			failures++
			if failures >= h.Retries || p.Health().Status == Unhealthy {
				p.setHealth(Health{Status: Unhealthy, Output: err.Error()})
			}
		}
	}
}

// healthAction runs the expanded command. Messages quote the probe's own command, which has no values of Secrets.
func (p *Prober) healthAction() action {
	h := p.cfg.Healthcheck
	ofImage := &corev1.Probe{Exec: &corev1.ExecAction{Command: h.Command}}
	exec := func(ctx context.Context, _ []string, limit time.Duration) ([]byte, int, error) {
		return p.cfg.ExecVerbatim(ctx, h.Command, limit)
	}
	return action{cmp.Or(p.container.ReadinessProbe, ofImage), h.Timeout, exec}
}

func (p *Prober) inStartPeriod(at time.Time) bool {
	return p.Health().Status == Starting && at.Sub(p.cfg.StartedAt) < p.cfg.Healthcheck.StartPeriod
}

func (p *Prober) healthInterval(at time.Time) time.Duration {
	if p.inStartPeriod(at) {
		return max(p.cfg.Healthcheck.StartInterval, minInterval)
	}
	return max(p.cfg.Healthcheck.Interval, minInterval)
}

// checkEarly repeats the check until it passes or the scheduled check is due. It never kills a check before its timeout,
// which would leave orphans to the container's PID 1. Instead, it omits a check that would not end in time if it took as
// long as the previous one.
func (p *Prober) checkEarly(ctx context.Context, check action, due time.Time, took time.Duration) bool {
	for ctx.Err() == nil && time.Until(due) > took {
		sent := time.Now()
		if !p.mayBeInitializing() && passed(p.once(ctx, check)) {
			return true
		}
		took = time.Since(sent)
		delay := min(max(time.Since(p.cfg.StartedAt)/10, minEarlyInterval), maxEarlyInterval)
		// An expensive check must leave the container time to start.
		wait.Sleep(ctx, min(max(delay, took), time.Until(due)))
	}
	return false
}

// mayBeInitializing reports whether an image that exposes a port has not opened one yet. Database images run a temporary
// server without a network while they initialize. It passes the usual checks, and Docker's first check usually misses it.
func (p *Prober) mayBeInitializing() bool {
	return p.cfg.Healthcheck.ExposesTCP && p.cfg.Hurry == 0 && p.cfg.Listens != nil && !p.cfg.Listens()
}

func passed(err error) bool {
	_, warning := errors.AsType[*Warning](err)
	return err == nil || warning
}

// causedByNode reports whether a check says nothing about the container. A missing program is a failure, as in Docker.
func causedByNode(err error) bool {
	_, unknown := errors.AsType[*UnknownError](err)
	_, ofCommand := errors.AsType[*runtime.CommandError](err)
	return unknown && !ofCommand
}
