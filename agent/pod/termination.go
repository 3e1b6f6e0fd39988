package pod

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/lifecycle"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
)

// terminationOrder groups the running containers in the order in which they are stopped. If pod is nil, as
// for an orphan, all are stopped together.
func terminationOrder(pod *corev1.Pod, all []runtime.Container) [][]runtime.Container {
	position := map[string]int{} // of sidecars, from 1; -1 is ephemeral, 0 any other container
	if pod != nil {
		for _, c := range podspec.Ephemeral(&pod.Spec) {
			position[c.Name] = -1
		}
		for i := range pod.Spec.InitContainers {
			if c := &pod.Spec.InitContainers[i]; restart.Sidecar(c) {
				position[c.Name] = len(pod.Spec.InitContainers) - i
			}
		}
	}
	var order []int
	steps := map[int][]runtime.Container{}
	for _, c := range all {
		if c.State != runtime.Running {
			continue
		}
		at := position[c.Name]
		if len(steps[at]) == 0 {
			order = append(order, at)
		}
		steps[at] = append(steps[at], c)
	}
	slices.Sort(order)
	var out [][]runtime.Container
	for _, at := range order {
		out = append(out, steps[at])
	}
	return out
}

// flushTimeout bounds how long termination waits for the final status update.
const flushTimeout = 5 * time.Second

// terminate stops a pod, removes it from the node, and finally deletes it from the API.
func (w *worker) terminate(ctx context.Context, pod *corev1.Pod, gone bool) (done bool, err error) {
	clear(w.waits)
	w.endSleep()
	if gone { // The pod was force-deleted.
		w.stopProbes()
		err = w.stopAll(ctx, pod, lifecycle.MinGracePeriod)
	} else if pod, err = w.m.ledger.Allocated(pod); err == nil {
		err = w.whileProbed(pod, func() error { return w.stopAll(ctx, pod, podspec.GracePeriod(pod)) })
	}
	if err != nil {
		return false, err
	}
	w.stopProbes()
	if !gone {
		if err := w.state.Refresh(ctx); err != nil {
			return false, err
		}
		w.initialized, w.stopped = decide(pod, w.state.State, w.remainingBackoff, w.up).initialized, true
		releaseErr := w.releaseDevices(ctx, pod)
		if w.publish(w.current(pod)); releaseErr != nil {
			return false, releaseErr
		}
		flushCtx, cancel := context.WithTimeout(ctx, flushTimeout)
		err := w.status.flush(flushCtx)
		cancel()
		if err != nil && ctx.Err() != nil {
			return false, ctx.Err()
		}
	}
	if gone { // A broken CSI driver must not hold the devices, nor a broken DRA driver the volumes.
		err = errors.Join(w.releaseDevices(ctx, pod), w.cleanUp(ctx))
	} else if err = w.cleanUp(ctx); err == nil {
		err = w.cfg.API.Delete(ctx, pod)
	}
	return err == nil, err
}

// cleanUp can be repeated after a crash in any of its steps.
func (w *worker) cleanUp(ctx context.Context) error {
	if err := w.cfg.Network.Detach(ctx, w.UID, w.state.Sandbox.NetNS); err != nil {
		return fmt.Errorf("detach network: %w", err)
	}
	if err := w.cfg.Runtime.RemoveSandbox(ctx, w.UID); err != nil {
		return err
	}
	if err := w.volumes.Remove(ctx); err != nil {
		return err
	}
	if err := safedir.Remove(w.Dir); err != nil {
		return err
	}
	if err := w.cfg.Logs.Remove(w.UID); err != nil {
		return fmt.Errorf("remove logs: %w", err)
	}
	w.forget()
	return nil
}

func (w *worker) forget() {
	w.mu.Lock()
	spec := w.spec
	w.mu.Unlock()
	if spec == nil {
		return
	}
	for i := range spec.Spec.InitContainers {
		w.m.crash.Forget(w.crashKey(&spec.Spec.InitContainers[i]))
	}
	for i := range spec.Spec.Containers {
		w.m.crash.Forget(w.crashKey(&spec.Spec.Containers[i]))
	}
}

// finish cleans up a pod that has succeeded or failed. Its containers are kept for their logs until the pod
// is deleted.
func (w *worker) finish(ctx context.Context, pod *corev1.Pod) error {
	clear(w.waits)
	w.endSleep()
	w.stopProbes()
	if !podstate.Terminal(pod) && w.failure == nil {
		w.publish(pod) // Report the containers' results before the sidecars have stopped.
	}
	if err := w.stopAll(ctx, pod, podspec.GracePeriod(pod)); err != nil {
		return err
	}
	if err := w.state.Refresh(ctx); err != nil {
		return err
	}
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

// stopAll stops the running containers in Kubernetes' order. A pod that falls asleep gets no Killing events.
func (w *worker) stopAll(ctx context.Context, pod *corev1.Pod, grace time.Duration) error {
	order := terminationOrder(pod, w.state.Containers)
	if w.sleep.phase != asleep {
		w.lifecycle.Announce(pod, slices.Concat(order...))
	}
	return w.lifecycle.StopAll(ctx, pod, order, grace)
}
