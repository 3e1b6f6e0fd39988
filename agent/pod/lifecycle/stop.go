// Package lifecycle runs the postStart and preStop hooks of a pod's containers, and stops the containers.
package lifecycle

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
)

// MinGracePeriod is the minimum time between SIGTERM and SIGKILL, as in kubelet.
const MinGracePeriod = 2 * time.Second

// Runner runs the hooks of one pod, and stops its containers. Its methods are called one at a time.
type Runner struct {
	runstate.Scope
	State   *runstate.State
	Runtime runtime.Containers
	// MaySleep reports whether HTTP hooks must not count as the pod's traffic.
	MaySleep func() bool
	// GraceBegan is when the grace period of StopAll began. It is kept if StopAll is interrupted and called again.
	GraceBegan time.Time

	announced  sync.Map // the attempt in each container's last Killing event, by name
	preStopped sync.Map // the IDs of the containers whose preStop hook has ended
}

// Announce records one Killing event for each instance.
func (r *Runner) Announce(pod *corev1.Pod, instances []runtime.Container) {
	for _, c := range instances {
		last, _ := r.announced.Swap(c.Name, c.Attempt)
		if last != c.Attempt {
			r.Event(pod, corev1.EventTypeNormal, "Killing", "Stopping container %s", c.Name)
		}
	}
}

// Created signals that a container has a new instance, which may have the attempt of the previous one.
func (r *Runner) Created(name string) { r.announced.Delete(name) }

// Forget forgets the stop of an instance that was removed, or that resumes.
func (r *Runner) Forget(id string) {
	r.preStopped.Delete(id)
	r.ForgetInterrupted(id)
}

// StopAll stops groups of containers, one after the other, within the grace period. Ephemeral containers, such as a shell
// that ignores SIGTERM, delay no group. All preStop hooks start immediately. After the grace period, the order no longer
// applies. pod is nil for an orphan.
func (r *Runner) StopAll(ctx context.Context, pod *corev1.Pod, order [][]runtime.Container, grace time.Duration) error {
	if r.GraceBegan.IsZero() {
		r.GraceBegan = time.Now()
	}
	deadline := r.GraceBegan.Add(grace)
	group, ctx := errgroup.WithContext(ctx)
	graceCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	hooks := map[string]chan struct{}{} // closed when a container's hook has finished
	for _, c := range slices.Concat(order...) {
		r.MarkInterrupted(pod, c)
		over := make(chan struct{})
		hooks[c.ID] = over
		group.Go(func() error {
			defer close(over)
			r.preStop(graceCtx, pod, c)
			return nil
		})
	}
	for _, step := range order {
		ended := make(chan struct{}, len(step))
		for _, c := range step {
			group.Go(func() (err error) {
				defer func() { ended <- struct{}{} }()
				defer panics.Recover(r.Log, "stopping a container", &err)
				<-hooks[c.ID]
				return r.signal(ctx, c.ID, deadline)
			})
		}
		if pod != nil && podspec.Container(pod, step[0].Name) == nil {
			continue // Do not wait for ephemeral containers.
		}
		for range step {
			wait.For(graceCtx, ended, wait.Forever)
		}
	}
	return group.Wait()
}

// Stop stops one container of a pod that keeps running.
func (r *Runner) Stop(ctx context.Context, pod *corev1.Pod, c runtime.Container, grace time.Duration) error {
	deadline := time.Now().Add(grace)
	graceCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	r.MarkInterrupted(pod, c)
	r.preStop(graceCtx, pod, c)
	return r.signal(ctx, c.ID, deadline)
}

// Kill stops containers with neither their preStop hooks nor the pod's grace period.
func (r *Runner) Kill(ctx context.Context, pod *corev1.Pod, instances []runtime.Container) error {
	r.Announce(pod, instances)
	var group errgroup.Group
	for _, c := range instances {
		group.Go(func() (err error) {
			defer panics.Recover(r.Log, "stopping a container", &err)
			return r.signal(ctx, c.ID, time.Now())
		})
	}
	return group.Wait()
}

// signal sends the container its stop signal, and kills it after the deadline.
func (r *Runner) signal(ctx context.Context, id string, deadline time.Time) error {
	return r.Runtime.Stop(ctx, r.UID, id, max(time.Until(deadline), MinGracePeriod))
}
