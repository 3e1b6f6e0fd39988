package pod

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod/env"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/probe"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/restart"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/transport/quiet"
)

// probes has the probers of a pod's running containers, by container ID. The worker's goroutine owns it; each
// prober has its own goroutine.
type probes struct {
	running map[string]*runningProbe
	wg      sync.WaitGroup
	// counted is the pod for which probe metrics exist, or nil.
	counted *corev1.Pod
}

type runningProbe struct {
	*probe.Prober
	stop context.CancelFunc
}

// syncProbes starts probers of containers that run and stops the others.
func (w *worker) syncProbes(pod *corev1.Pod) {
	alive := map[string]bool{}
	for _, r := range w.state.Containers {
		c := podspec.LongRunningContainer(pod, r.Name)
		if r.State != runtime.Running || w.sleep.phase == asleep || c == nil || !probe.Needed(c) || !w.state.IP(pod).IsValid() {
			continue
		}
		alive[r.ID] = true
		if _, ok := w.probes.running[r.ID]; !ok {
			w.startProbe(pod, c, r)
		}
	}
	for id, p := range w.probes.running {
		if !alive[id] {
			p.stop()
			delete(w.probes.running, id)
		}
	}
}

func (w *worker) startProbe(pod *corev1.Pod, c *corev1.Container, r runtime.Container) {
	was := reportedStatus(&pod.Status, w.cfg.RuntimeName+"://"+r.ID)
	var hurry time.Duration
	if _, slept := w.sleep.record.Containers[c.Name]; slept { // The status is that of an earlier instance with this ID.
		was = corev1.ContainerStatus{}
	}
	if w.sleep.phase == waking {
		hurry = podsleep.WakeTimeout
	}
	ctx, cancel := context.WithCancel(quiet.When(w.base, w.maySleep))
	p := probe.New(probe.Config{
		Container: c, IP: w.state.IP(pod).String(), Exec: w.exec(c, r.ID), Call: w.cfg.Call,
		StartedAt: r.StartedAt, WasStarted: ptr.Deref(was.Started, false), WasReady: was.Ready, Hurry: hurry,
		AwaitResume: func(ctx context.Context, since time.Time) bool {
			return w.cfg.AwaitResume != nil && w.cfg.AwaitResume(ctx, w.UID, since)
		},
		Changed: w.poke, Counted: w.cfg.Probes.Of(pod.Namespace, pod.Name, w.UID, c.Name), Logger: w.Log,
		Failed: func(kind string, reason error) {
			event, words := "Unhealthy", "%s probe failed: %v"
			unknown, warning := (*probe.UnknownError)(nil), (*probe.Warning)(nil)
			switch {
			case errors.As(reason, &unknown):
				words = "%s probe errored and resulted in unknown state: %v"
			case errors.As(reason, &warning):
				event, words = "ProbeWarning", "%s probe warning: %v"
			}
			w.Event(pod, corev1.EventTypeWarning, event, words, kind, reason)
		},
	})
	w.probes.running[r.ID], w.probes.counted = &runningProbe{p, cancel}, pod
	w.probes.wg.Go(func() { p.Run(ctx) })
}

// reportedStatus returns the status of a regular or init container, or the zero value.
func reportedStatus(s *corev1.PodStatus, containerID string) corev1.ContainerStatus {
	for _, list := range [][]corev1.ContainerStatus{s.ContainerStatuses, s.InitContainerStatuses} {
		for i := range list {
			if list[i].ContainerID == containerID {
				return list[i]
			}
		}
	}
	return corev1.ContainerStatus{}
}

// exec runs a probe's commands. As in kubelet, only variables with literal values are expanded.
func (w *worker) exec(c *corev1.Container, id string) probe.Exec {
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
		return w.cfg.Runtime.Exec(ctx, w.UID, id, words, limit)
	}
}

// whileProbed runs stop, and meanwhile reports the results of readiness probes, as kubelet does. A
// terminating pod receives traffic while it is ready and no other pod is.
func (w *worker) whileProbed(pod *corev1.Pod, stop func() error) error {
	if len(w.probes.running) == 0 {
		return stop()
	}
	for _, p := range w.probes.running {
		p.Ending()
	}
	stopped := make(chan error, 1)
	go func() {
		var err error
		defer func() { stopped <- err }()
		defer panics.Recover(w.Log, "stopping a pod", &err)
		err = stop()
	}()
	for woken := false; ; woken = true {
		select {
		case err := <-stopped:
			if woken { // The wakeup may have been meant for the next sync.
				w.poke()
			}
			return err
		case <-w.wake:
			w.publish(w.current(pod))
		}
	}
}

func (w *worker) stopProbes() {
	for id, p := range w.probes.running {
		p.stop()
		delete(w.probes.running, id)
	}
}

// endProbes stops the probes permanently, and deletes their metrics.
func (w *worker) endProbes() {
	w.stopProbes()
	w.probes.wg.Wait()
	if pod := w.probes.counted; pod != nil {
		w.cfg.Probes.Forget(pod.Namespace, pod.Name, w.UID)
	}
}

// restartUnhealthy restarts the containers that failed their liveness or startup probe. As in kubelet, the
// backoff counts from the exit of the previous instance, so a container that rarely hangs restarts
// immediately.
func (w *worker) restartUnhealthy(pod *corev1.Pod, p *plan) {
	for _, r := range w.state.Containers {
		prober, ok := w.probes.running[r.ID]
		if !ok || r.State != runtime.Running || prober.FailedProbe() == "" {
			continue
		}
		p.stop = append(p.stop, stopping{id: r.ID, name: r.Name, grace: prober.Grace(),
			message: probeFailureMessage(pod, r.Name, strings.ToLower(prober.FailedProbe()))})
		c := podspec.LongRunningContainer(pod, r.Name)
		if c == nil || restart.Policy(&pod.Spec, c) == corev1.RestartPolicyNever {
			continue
		}
		before, _ := w.state.Previous(r)
		if left, _ := w.remainingBackoff(c, before.FinishedAt); left == 0 {
			p.start = append(p.start, starting{container: c, attempt: r.Attempt + 1, since: before.FinishedAt, replaces: true})
		}
	}
}

// probeFailureMessage returns kubelet's event message.
func probeFailureMessage(pod *corev1.Pod, container, probe string) string {
	switch c := podspec.LongRunningContainer(pod, container); {
	case podspec.IsInit(pod, container):
		return fmt.Sprintf("Init container %s failed %s probe", container, probe)
	case c != nil && restart.Policy(&pod.Spec, c) == corev1.RestartPolicyNever:
		return fmt.Sprintf("Container %s failed %s probe", container, probe)
	}
	return fmt.Sprintf("Container %s failed %s probe, will be restarted", container, probe)
}

// probed returns the probe results. A container without probes is started and ready.
func (w *worker) probed(c *corev1.Container, id string) (started, ready bool) {
	if p, ok := w.probes.running[id]; ok {
		return p.Started(), p.Ready()
	}
	return c.StartupProbe == nil, c.StartupProbe == nil && c.ReadinessProbe == nil
}

// up reports whether a running container has passed its startup probe, if it has one.
func (w *worker) up(c *corev1.Container, id string) bool {
	started, _ := w.probed(c, id)
	return started
}
