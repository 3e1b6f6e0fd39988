package pod

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/pod/lifecycle"
	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/panics"
)

// flushTimeout bounds how long termination waits for the final status update.
const flushTimeout = 5 * time.Second

// terminate stops a deleted pod, removes it from the node, and finally deletes it from the API.
func (w *worker) terminate(ctx context.Context, pod *corev1.Pod, grace time.Duration) error {
	clear(w.containers.waits)
	w.sleeper.End()
	pod, err := w.m.ledger.Allocated(pod)
	if err != nil {
		return err
	}
	if err := w.stopWhileProbed(ctx, pod, grace); err != nil {
		return err
	}
	w.probes.stop()
	if err := w.state.Refresh(ctx); err != nil {
		return err
	}
	if err := w.configs.SaveImageVolumes(ctx, pod); err != nil {
		return err
	}
	w.recordStop()
	w.status.Initialized, w.status.Stopped = w.observe(pod).Actions().Initialized, true
	releaseErr := w.releaseDevices(ctx, pod)
	w.publish(w.current(pod))
	if releaseErr != nil {
		return releaseErr
	}
	if !w.status.Flush(ctx, flushTimeout) {
		return ctx.Err()
	}
	if err := w.cleanUp(ctx); err != nil {
		return err
	}
	return w.cfg.API.Delete(ctx, pod)
}

// remove stops a pod that is no longer in the API, and removes it from the node. pod is nil for an orphan.
func (w *worker) remove(ctx context.Context, pod *corev1.Pod) error {
	clear(w.containers.waits)
	w.sleeper.End()
	w.probes.stop()
	if err := w.stopAll(ctx, pod, lifecycle.MinGracePeriod); err != nil {
		return err
	}
	if err := w.state.Refresh(ctx); err != nil {
		return err
	}
	_ = w.configs.SaveImageVolumes(ctx, pod) // A forced deletion does not wait. An event reports the error.
	if ctx.Err() != nil {
		return ctx.Err()
	}
	w.recordStop()
	// A broken CSI driver must not hold the devices, nor a broken DRA driver the volumes.
	return errors.Join(w.releaseDevices(ctx, pod), w.cleanUp(ctx))
}

// stopAll stops the running containers in Kubernetes' order. A pod that falls asleep gets no Killing events.
func (w *worker) stopAll(ctx context.Context, pod *corev1.Pod, grace time.Duration) error {
	order := plan.TerminationOrder(pod, w.state.Containers)
	if w.sleeper.Phase() != plan.Asleep {
		w.lifecycle.Announce(pod, slices.Concat(order...))
	}
	return w.lifecycle.StopAll(ctx, pod, order, grace)
}

// stopWhileProbed is stopAll, and meanwhile reports the results of readiness probes, as kubelet does. A
// terminating pod receives traffic while it is ready and no other pod is.
func (w *worker) stopWhileProbed(ctx context.Context, pod *corev1.Pod, grace time.Duration) error {
	probed := w.probes.ending()
	if !probed {
		return w.stopAll(ctx, pod, grace)
	}
	stopped := make(chan error, 1)
	go func() {
		var err error
		defer func() { stopped <- err }()
		defer panics.Recover(w.Log, "stopping a pod", &err)
		err = w.stopAll(ctx, pod, grace)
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

// current returns pod with the latest metadata and status. Termination is slow, and its status updates must
// not revert what others have written meanwhile.
func (w *worker) current(pod *corev1.Pod) *corev1.Pod {
	now := *w.latest()
	now.Spec = pod.Spec
	return &now
}

// releaseDevices frees the devices of a pod whose containers have exited.
func (w *worker) releaseDevices(ctx context.Context, pod *corev1.Pod) error {
	return w.eachProvider(ctx, pod, func(p device.Provider) error { return p.Release(ctx, w.UID) })
}

// cleanUp can be repeated after a crash in any of its steps.
func (w *worker) cleanUp(ctx context.Context) error {
	w.configs.DiscardImageVolumes(w.latest(), w.cfg.Trash)
	if err := w.cfg.Network.Detach(ctx, w.UID, w.state.Sandbox.NetNS); err != nil {
		return fmt.Errorf("detach network: %w", err)
	}
	if err := w.cfg.Runtime.RemoveSandbox(ctx, w.UID); err != nil {
		return err
	}
	if err := w.volumes.Remove(ctx); err != nil {
		return err
	}
	if err := w.configs.ReleaseImage(ctx); err != nil {
		return err
	}
	if err := safedir.Remove(w.Dir); err != nil {
		return err
	}
	if err := w.cfg.Logs.Remove(w.UID); err != nil {
		return fmt.Errorf("remove logs: %w", err)
	}
	if pod := w.latest(); pod != nil {
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			w.containers.resetBackoff(&c)
		}
	}
	return nil
}

// finish cleans up a pod that has succeeded or failed. Its containers are kept for their logs until the pod
// is deleted.
func (w *worker) finish(ctx context.Context, pod *corev1.Pod, grace time.Duration) error {
	clear(w.containers.waits)
	w.sleeper.End()
	w.probes.stop()
	if !podstate.Terminal(pod) && w.failure == nil {
		w.publish(pod) // Report the containers' results before the sidecars have stopped.
	}
	if err := w.stopAll(ctx, pod, grace); err != nil {
		return err
	}
	if err := w.state.Refresh(ctx); err != nil {
		return err
	}
	_ = w.configs.SaveImageVolumes(ctx, pod) // An eviction does not wait. An event reports the error.
	if ctx.Err() != nil {
		return ctx.Err()
	}
	w.recordStop()
	releaseErr := w.releaseDevices(ctx, pod)
	if !podstate.Terminal(pod) {
		w.publish(pod)
	}
	if releaseErr != nil {
		return releaseErr
	}
	// Free the volumes' disk space, as kubelet does.
	err := w.volumes.Remove(ctx)
	if !pod.Spec.HostNetwork && w.state.Found {
		err = errors.Join(err, w.cfg.Network.Detach(ctx, w.UID, w.state.Sandbox.NetNS))
	}
	if err == nil {
		w.finished.Store(true)
	}
	return err
}
