package pod

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/pod/containerconfig"
	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/finding"
)

// runContainers prepares what the containers need, executes the actions and reports the result.
func (w *worker) runContainers(ctx context.Context, pod *corev1.Pod, a *plan.Actions) (again time.Duration, err error) {
	w.containers.recordBackOffs(pod, a.BackOffs)
	if !w.state.Found {
		w.publish(pod) // Report Pending. The state of an adopted pod is still incomplete here.
	}
	if waits, err := w.awaitsPredecessor(ctx, pod); waits {
		return soonest(w.observe(pod).UntilDeadline(), predecessorPoll), err
	}
	starting := len(a.Start) > 0
	if starting { // Devices are not part of admission, because a hung plugin would then block all new pods.
		err = w.eachProvider(ctx, pod, func(p device.Provider) error { return p.Prepare(ctx, pod) })
	}
	mayBeFinal := err != nil
	if err == nil {
		err = w.prepare(ctx, pod, starting)
		_, mayBeFinal = errors.AsType[*runtime.SysctlError](err)
	}
	if mayBeFinal && ctx.Err() == nil {
		p := w.setupFailed(pod, err)
		if p.Step == plan.Finish {
			return 0, w.finish(ctx, pod, p.Grace)
		}
	}
	if err != nil {
		w.publish(pod)
		return 0, err
	}
	if err := w.containers.resumePostStart(ctx, pod); err != nil {
		return 0, err
	}
	w.probes.sync(w.observe(pod))
	o := w.observe(pod)
	if o.Resizes(a) {
		w.resizer.Begin(pod)
		w.publish(pod)
	}
	o.RestartUnhealthy(a)
	again, err = w.act(ctx, o, a)
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	next, reportErr := w.reportResult(ctx, pod, a)
	if reportErr != nil {
		return again, errors.Join(err, reportErr)
	}
	return soonest(again, a.Again, next), err
}

// eachProvider calls the device providers until one fails, and records its event unless the sync was interrupted.
func (w *worker) eachProvider(ctx context.Context, pod *corev1.Pod, call func(device.Provider) error) error {
	for _, provider := range w.cfg.Devices {
		err := call(provider)
		if e, ok := errors.AsType[*device.Error](err); ok && ctx.Err() == nil {
			w.Event(pod, corev1.EventTypeWarning, e.Reason, "%s", e.Message)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// setupFailed decides what follows from an error of the pod's devices, sysctls or volumes.
func (w *worker) setupFailed(pod *corev1.Pod, err error) plan.Plan {
	o := w.observe(pod)
	o.Done, o.SetupErr = plan.Run, err
	p := w.decide(o)
	if p.Step == plan.Wait && p.Failure != nil {
		w.poke()
	}
	return p
}

// prepare sets up the sandbox, the network and the volumes. starting is true if a container will start.
func (w *worker) prepare(ctx context.Context, pod *corev1.Pod, starting bool) error {
	if err := w.ensureSandbox(ctx, pod); err != nil {
		if ctx.Err() != nil { // The sync was interrupted, as by a deletion.
			return ctx.Err()
		}
		w.Event(pod, corev1.EventTypeWarning, "FailedCreatePodSandBox", "Failed to create pod sandbox: %v", err)
		return err
	}
	switch {
	case w.sleeper.Phase() == plan.Waking && w.volumes.Ready(): // The volumes are current, and refreshing them needs the API.
	case !starting && !w.volumes.Exposed(): // The pod was running before this agent started.
		err := w.prepareFiles(ctx, pod, false)
		if err != nil && ctx.Err() == nil {
			w.Log.Warn("volume setup failed for a running pod", "error", err)
			w.volumes.Expose(pod, nil)
		}
		return ctx.Err()
	case starting || w.volumes.Stale(pod):
		return w.prepareFiles(ctx, pod, starting)
	}
	return nil
}

// ensureSandbox creates the sandbox if necessary, and attaches it to the network.
func (w *worker) ensureSandbox(ctx context.Context, pod *corev1.Pod) error {
	if !w.state.Found || !w.state.Sandbox.Ready {
		cfg := w.configs.Sandbox(pod)
		if name := ptr.Deref(pod.Spec.RuntimeClassName, ""); name != "" {
			class, err := w.cfg.API.RuntimeClass(ctx, name)
			if err != nil {
				return fmt.Errorf("get RuntimeClass %q: %w", name, err)
			}
			cfg.Handler = class.Handler
		}
		sandbox, err := w.cfg.Runtime.EnsureSandbox(ctx, cfg)
		if err != nil {
			return err
		}
		w.state.Sandbox, w.state.Found, w.attached = sandbox, true, ""
	}
	ns := w.state.Sandbox.NetNS
	if pod.Spec.HostNetwork || w.attached == ns {
		return nil
	}
	_, ofInterface := containerconfig.Sysctls(pod)
	ips, err := w.cfg.Network.Attach(ctx, w.UID, ns, ofInterface)
	if err != nil {
		f := finding.Finding{Code: finding.SandboxFailed, Args: finding.Args{Fault: finding.PodNetwork}}
		return f.Errorf("setup network for sandbox %q: %w", w.UID, err)
	}
	w.state.PodIPs, w.attached = ips, ns
	if !w.state.Running() {
		// Publish the IP before the pod connects, because other nodes need it for NetworkPolicies. The
		// state of a running pod is still incomplete here.
		w.publish(pod)
	}
	return nil
}

// prepareFiles writes the files in /etc, and sets up the volumes.
func (w *worker) prepareFiles(ctx context.Context, pod *corev1.Pod, starting bool) error {
	if err := os.MkdirAll(w.Dir, 0o750); err != nil {
		return err
	}
	if err := w.configs.Node.Write(w.Dir, pod, &w.state.State, starting); err != nil {
		return err
	}
	return w.volumes.SetUp(ctx, pod, starting, func(err error) { w.setupFailed(pod, err) })
}

// act executes the actions. A container that fails to start does not block the others.
func (w *worker) act(ctx context.Context, o *plan.Observed, a *plan.Actions) (again time.Duration, err error) {
	pod := o.Pod
	for _, c := range a.Remove {
		err = errors.Join(err, w.containers.remove(ctx, c))
	}
	for _, s := range a.Stop {
		w.Event(pod, corev1.EventTypeNormal, "Killing", "%v", stopMessage(s))
		grace := cmp.Or(s.Grace, podspec.GracePeriod(pod))
		err = errors.Join(err, w.lifecycle.Stop(ctx, pod, runtime.Container{ID: s.ID, Name: s.Name}, grace))
	}
	if len(a.Resize) > 0 || o.SandboxResizes() {
		again = w.resizer.Apply(ctx, pod, o.Sandbox.Resources, a.Resize)
	}
	for _, s := range a.Start {
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		if s.Replaces && err != nil {
			continue // The instance that it replaces may still be running.
		}
		retry, startErr := w.containers.start(ctx, pod, s, o.Resumption(s.Container))
		again, err = soonest(again, retry), errors.Join(err, startErr)
	}
	return again, err
}

// stopMessage has a finding if a probe has caused the stop.
func stopMessage(s plan.Stop) error {
	message := errors.New(s.Message)
	if s.Probe == "" {
		return message
	}
	args := finding.Args{Fault: finding.ContainerStopped, Container: s.Name, Probe: s.Probe}
	return finding.Finding{Code: finding.ProbeFailed, Args: args}.Wrap(message)
}

// reportResult publishes the result of the actions, and returns the delay before the next sync.
func (w *worker) reportResult(ctx context.Context, pod *corev1.Pod, done *plan.Actions) (again time.Duration, err error) {
	if err := w.state.Refresh(ctx); err != nil {
		return 0, err
	}
	w.probes.sync(w.observe(pod))
	o := w.observe(pod)
	next := o.Actions()
	w.status.Initialized = next.Initialized
	if !o.Resizes(next) {
		w.resizer.Complete(pod)
	}
	w.publish(pod)
	if o.Unsettled(done, next) {
		w.poke()
	}
	o.StartTime = w.reported(pod).StartTime // The first status sets it.
	return soonest(next.Again, w.volumes.Due(pod), o.UntilDeadline()), nil
}
