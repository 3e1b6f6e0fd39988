package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/sdk"
)

// RemoveAll removes each unit after those that depend on it. The pods first leave their Services, so that no request fails.
func (c *Controller) RemoveAll(ctx context.Context, v *watched.View, units []*unit.Unit, grace *int64) error {
	return c.removeEach(ctx, v, units, func(ctx context.Context, u *unit.Unit) error { return c.Remove(ctx, v, u, grace) })
}

// TearDown is RemoveAll for services that nothing replaces, which stop immediately. discarded are the PVCs that the user
// deletes too.
func (c *Controller) TearDown(ctx context.Context, v *watched.View, units []*unit.Unit, discarded []sdk.Object) error {
	return c.removeEach(ctx, v, units, func(ctx context.Context, u *unit.Unit) error {
		if err := c.CheckHeld(ctx, v.Now(), []*unit.Unit{u}, discarded...); err != nil {
			return err
		}
		start := time.Now()
		if c.Grace == nil && !drains(v.Now(), u) {
			return c.delete(ctx, v, u.Workload, nil, start)
		}
		if err := c.stopForDeletion(ctx, v, u, c.Grace); err != nil {
			return err
		}
		hasStopped := haveStopped(workload.Pods(v.Now(), u.Workload), u.Services)
		if hasStopped {
			close(u.Done) // Its dependencies need not wait for the cleanup of its pods.
		}
		if hasStopped || c.Grace != nil { // Otherwise a silent node would get the time limit twice. A grace period can exceed that limit.
			start = time.Now()
		}
		return c.delete(ctx, v, u.Workload, c.Grace, start)
	})
}

// haveStopped reports whether there are pods, and all their services have ended. Unlike in unit.AnyRuns, a terminating pod
// counts, because its containers may still be writing to their dependencies.
func haveStopped(pods []*corev1.Pod, services []workload.Service) bool {
	return len(pods) > 0 && !slices.ContainsFunc(pods, func(pod *corev1.Pod) bool {
		return slices.ContainsFunc(services, func(svc workload.Service) bool { return !unit.HasEnded(pod, svc) })
	})
}

// drains reports whether the deletion of a unit's pods would sleep in a preStop hook, which a stop in place skips.
func drains(s watched.Snapshot, u *unit.Unit) bool {
	sleeps := func(c corev1.Container) bool {
		return c.Lifecycle != nil && c.Lifecycle.PreStop != nil && c.Lifecycle.PreStop.Sleep != nil
	}
	hasSleep := func(pod *corev1.Pod) bool { return slices.ContainsFunc(pod.Spec.Containers, sleeps) }
	return slices.ContainsFunc(workload.Pods(s, u.Workload), hasSleep)
}

func (c *Controller) removeEach(ctx context.Context, v *watched.View, units []*unit.Unit, remove func(context.Context, *unit.Unit) error) error {
	return inReverseOrder(ctx, units, func(ctx context.Context, u *unit.Unit) error {
		if !u.IsIdle(v.Now()) {
			c.Report.Progress(u.Title(), "stopping")
		}
		if err := remove(ctx, u); err != nil {
			return err
		}
		c.Report.Progress(u.Title(), "removed")
		return nil
	})
}

// Remove deletes a workload, and waits for its pods. The workload outlasts them, so that an interrupted command cannot
// lead to a second pod on the same volume.
func (c *Controller) Remove(ctx context.Context, v *watched.View, u *unit.Unit, grace *int64) error {
	if err := c.CheckHeld(ctx, v.Now(), []*unit.Unit{u}); err != nil {
		return err
	}
	if grace != nil {
		if err := c.stopForDeletion(ctx, v, u, grace); err != nil {
			return err
		}
	}
	return c.delete(ctx, v, u.Workload, grace, time.Now())
}

func deletionOf(w sdk.Object) *sdk.Transaction {
	return new(sdk.Transaction).Add(prune.DeleteOp(w, sdk.DeleteOptions{Propagation: metav1.DeletePropagationForeground}))
}

// stopForDeletion is stopInPlace, unless the workload cannot be deleted and must therefore keep running.
func (c *Controller) stopForDeletion(ctx context.Context, v *watched.View, u *unit.Unit, grace *int64) error {
	_, err := deletionOf(u.Workload).DryRun(ctx, c.API)
	if txn.Ignore(err, apierrors.IsNotFound) != nil {
		return errors.New(sdk.Reason(err))
	}
	return c.stopInPlace(ctx, v, u, grace)
}

// delete deletes a workload, and waits until it is gone. The time limit of its pods counts from start.
func (c *Controller) delete(ctx context.Context, v *watched.View, w sdk.Object, grace *int64, start time.Time) error {
	_, err := deletionOf(w).Commit(ctx, c.API)
	if txn.Ignore(err, apierrors.IsNotFound) != nil {
		return errors.New(sdk.Reason(err))
	}
	if err := c.awaitPods(ctx, v, w, grace, start, func(*corev1.Pod) bool { return false }); err != nil {
		return err
	}
	gone, err := v.On(watched.KeyOf(w)).Within(ctx, verdict.ProgressTimeout, func(s watched.Snapshot) bool {
		live := s.Get(watched.KeyOf(w))
		return (live == nil || live.GetUID() != w.GetUID()) && len(watched.Controlled[sdk.Object](s, w)) == 0
	})
	if err == nil && !gone {
		return fmt.Errorf("%s is still being deleted: check its finalizers, and run `muster status`", watched.KeyOf(w))
	}
	return err
}
