package pod

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod/env"
	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/pod/status"
	"github.com/musterhq/muster/agent/probe"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podsleep"
)

// probes has the probers of a pod's running containers. The worker's goroutine owns it; each prober has its own goroutine.
type probes struct {
	runstate.Scope
	cfg *Config
	// base is the context of all probers, set when the worker starts.
	base context.Context
	// changed is called after a result has changed.
	changed func()

	running map[string]*runningProbe // by container ID
	wg      sync.WaitGroup
	// counted is the pod for which probe metrics exist, or nil.
	counted *corev1.Pod
}

type runningProbe struct {
	*probe.Prober
	stop context.CancelFunc
}

// sync starts the probers of containers that run, and stops the others.
func (p *probes) sync(o *plan.Observed) {
	alive := map[string]bool{}
	for _, r := range o.Containers {
		c := podspec.LongRunningContainer(o.Pod, r.Name)
		needed := c != nil && (probe.Needed(c) || r.Healthcheck != nil)
		if r.State != runtime.Running || o.Sleep.Phase == plan.Asleep || !needed || !o.IP(o.Pod).IsValid() {
			continue
		}
		alive[r.ID] = true
		if _, ok := p.running[r.ID]; !ok {
			p.start(o, c, r)
		}
	}
	p.stopExcept(alive)
}

func (p *probes) start(o *plan.Observed, c *corev1.Container, r runtime.Container) {
	pod := o.Pod
	cfg := probe.Config{
		Container: c, IP: o.IP(pod).String(), Exec: p.exec(c, r.ID), Call: p.cfg.Call, StartedAt: r.StartedAt,
		AwaitResume: func(ctx context.Context, since time.Time) bool {
			return p.cfg.AwaitResume != nil && p.cfg.AwaitResume(ctx, p.UID, since)
		},
		Changed: p.changed, Counted: p.cfg.Probes.Of(pod.Namespace, pod.Name, p.UID, c.Name), Logger: p.Log,
		Failed:      func(kind string, reason error) { p.recordFailure(pod, c.Name, kind, reason) },
		Healthcheck: r.Healthcheck,
		ExecVerbatim: func(ctx context.Context, command []string, limit time.Duration) ([]byte, int, error) {
			return p.cfg.Runtime.Exec(ctx, p.UID, r.ID, command, limit)
		},
	}
	if netns := o.Sandbox.NetNS; p.cfg.Listens != nil {
		cfg.Listens = func() bool { return p.cfg.Listens(netns) }
	}
	_, slept := o.Sleep.Record[c.Name] // Then the status is that of an earlier instance with this ID.
	was := cmp.Or(podspec.Status(pod.Status.ContainerStatuses, c.Name), podspec.Status(pod.Status.InitContainerStatuses, c.Name))
	if !slept && was != nil && was.ContainerID == p.cfg.RuntimeName+"://"+r.ID {
		cfg.WasStarted, cfg.WasReady = ptr.Deref(was.Started, false), was.Ready
		cfg.WasHealth = status.ReportedHealth(&pod.Status, was)
	}
	if o.Sleep.Phase == plan.Waking {
		cfg.Hurry = podsleep.WakeTimeout
	}
	ctx, cancel := context.WithCancel(p.base)
	prober := probe.New(cfg)
	p.running[r.ID], p.counted = &runningProbe{prober, cancel}, pod
	p.wg.Go(func() { prober.Run(ctx) })
}

func (p *probes) recordFailure(pod *corev1.Pod, container, kind string, reason error) {
	if _, warning := errors.AsType[*probe.Warning](reason); warning {
		p.Event(pod, corev1.EventTypeWarning, "ProbeWarning", "%s probe warning: %v", kind, reason)
		return
	}
	format := "%s probe failed: %v"
	if _, unknown := errors.AsType[*probe.UnknownError](reason); unknown {
		format = "%s probe errored and resulted in unknown state: %v"
	}
	reason = p.Secrets.RedactError(reason)
	f := probe.Finding(container, kind, reason)
	p.Event(pod, corev1.EventTypeWarning, "Unhealthy", format, kind, f.Wrap(reason))
}

// exec runs a probe's commands. As in kubelet, only variables with literal values are expanded.
func (p *probes) exec(c *corev1.Container, id string) probe.Exec {
	lookup := func(name string) (string, bool) {
		for _, e := range c.Env {
			if e.Name == name && e.ValueFrom == nil {
				return e.Value, true
			}
		}
		return "", false
	}
	return func(ctx context.Context, command []string, limit time.Duration) ([]byte, int, error) {
		words, err := env.ExpandAll(command, lookup)
		if err != nil {
			return nil, 0, err
		}
		return p.cfg.Runtime.Exec(ctx, p.UID, id, words, limit)
	}
}

func (p *probes) results() map[string]plan.Probe {
	out := make(map[string]plan.Probe, len(p.running))
	for id, prober := range p.running {
		out[id] = plan.Probe{
			Started: prober.Started(), Ready: prober.Ready(), Failed: prober.FailedProbe(), Grace: prober.Grace(), Health: prober.Health(),
		}
	}
	return out
}

// ending stops all but the readiness probes, and reports whether any container is probed.
func (p *probes) ending() bool {
	for _, prober := range p.running {
		prober.Ending()
	}
	return len(p.running) > 0
}

func (p *probes) stop() { p.stopExcept(nil) }

func (p *probes) stopExcept(ids map[string]bool) {
	for id, prober := range p.running {
		if !ids[id] {
			prober.stop()
			delete(p.running, id)
		}
	}
}

// close stops the probes permanently, and deletes their metrics.
func (p *probes) close() {
	p.stop()
	p.wg.Wait()
	if pod := p.counted; pod != nil {
		p.cfg.Probes.Forget(pod.Namespace, pod.Name, p.UID)
	}
}
