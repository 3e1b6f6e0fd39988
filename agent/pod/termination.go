package pod

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
	"github.com/musterhq/muster/internal/process/panics"
)

// minGracePeriod is the minimum time between SIGTERM and SIGKILL, as in kubelet.
const minGracePeriod = 2 * time.Second

// stopAll stops the containers in Kubernetes' order within the pod's grace period: first the regular
// containers, then the sidecars one at a time in reverse order. Ephemeral containers, such as a shell that
// ignores SIGTERM, delay no sidecar. All preStop hooks start immediately. After the grace period, the order
// no longer applies.
func (w *worker) stopAll(ctx context.Context, pod *corev1.Pod, grace time.Duration) error {
	if w.killBegan.IsZero() {
		w.killBegan = time.Now()
	}
	deadline := w.killBegan.Add(grace)
	group, ctx := errgroup.WithContext(ctx)
	graceCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	order := terminationOrder(pod, w.state.Containers)
	hooks := map[string]chan struct{}{} // closed when a container's hook has finished
	for _, c := range slices.Concat(order...) {
		w.recordKilling(pod, c)
		over := make(chan struct{})
		hooks[c.ID] = over
		group.Go(func() error {
			defer close(over)
			w.preStop(graceCtx, pod, c)
			return nil
		})
	}
	for _, step := range order {
		ended := make(chan struct{}, len(step))
		for _, c := range step {
			group.Go(func() (err error) {
				defer func() { ended <- struct{}{} }()
				defer panics.Recover(w.Log, "stopping a container", &err)
				<-hooks[c.ID]
				return w.signal(ctx, c.ID, deadline)
			})
		}
		if pod != nil && podspec.Container(pod, step[0].Name) == nil {
			continue // Do not wait for ephemeral containers.
		}
		for range step {
			select {
			case <-ended:
			case <-graceCtx.Done():
			}
		}
	}
	return group.Wait()
}

// stop stops one container of a pod that keeps running.
func (w *worker) stop(ctx context.Context, pod *corev1.Pod, c runtime.Container, grace time.Duration) error {
	deadline := time.Now().Add(grace)
	graceCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	w.preStop(graceCtx, pod, c)
	return w.signal(ctx, c.ID, deadline)
}

// signal sends the container its stop signal, and kills it after the deadline.
func (w *worker) signal(ctx context.Context, id string, deadline time.Time) error {
	return w.cfg.Runtime.Stop(ctx, w.UID, id, max(time.Until(deadline), minGracePeriod))
}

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

func (w *worker) recordKilling(pod *corev1.Pod, c runtime.Container) {
	key := "Killing" + strconv.Itoa(c.Attempt)
	if w.lastEvent[c.Name] == key || w.sleep.phase == asleep {
		return
	}
	w.lastEvent[c.Name] = key
	w.Event(pod, corev1.EventTypeNormal, "Killing", "Stopping container %s", c.Name)
}

// flushTimeout bounds how long termination waits for the final status update.
const flushTimeout = 5 * time.Second

// terminate stops a pod, removes it from the node, and finally deletes it from the API.
func (w *worker) terminate(ctx context.Context, pod *corev1.Pod, gone bool) (done bool, err error) {
	clear(w.waits)
	w.endSleep()
	if gone { // The pod was force-deleted.
		w.stopProbes()
		err = w.stopAll(ctx, pod, minGracePeriod)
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
	if err := w.removeVolumes(ctx); err != nil {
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

// removeVolumes deletes the pod's ephemeral volumes and releases its persistent ones.
func (w *worker) removeVolumes(ctx context.Context) error {
	// CSI drivers must unpublish their volumes before kubelet's directory is removed. A broken driver must not keep
	// the pod's other volumes, or an eviction would free no disk space.
	released := w.cfg.Volumes.Release(ctx, w.UID)
	if released == nil {
		released = w.cfg.KubeletPods.Remove(w.UID)
	}
	if err := volume.Remove(w.VolumesDir()); err != nil {
		return errors.Join(released, fmt.Errorf("remove volumes: %w", err))
	}
	return released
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
	err := w.removeVolumes(ctx)
	if !pod.Spec.HostNetwork && w.state.Found {
		err = errors.Join(err, w.cfg.Network.Detach(ctx, w.UID, w.state.Sandbox.NetNS))
	}
	if err == nil {
		w.finished.Store(true)
	}
	return err
}
