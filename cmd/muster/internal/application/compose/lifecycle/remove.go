package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"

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

// RemoveAll removes each unit after those that depend on it. discarded are the PVCs that the user deletes too.
func (c *Controller) RemoveAll(ctx context.Context, v *watched.View, units []*unit.Unit, grace *int64, discarded ...sdk.Object) error {
	return inReverseOrder(ctx, units, func(ctx context.Context, u *unit.Unit) error {
		if !u.IsIdle(v.Now()) {
			c.Report.Progress(u.Title(), "stopping")
		}
		if err := c.Remove(ctx, v, u, grace, discarded...); err != nil {
			return err
		}
		c.Report.Progress(u.Title(), "removed")
		return nil
	})
}

// Remove deletes a workload, and waits for its pods. The workload outlasts them, so that an interrupted command cannot
// lead to a second pod on the same volume.
func (c *Controller) Remove(ctx context.Context, v *watched.View, u *unit.Unit, grace *int64, discarded ...sdk.Object) error {
	if err := c.CheckHeld(ctx, v.Now(), []*unit.Unit{u}, discarded...); err != nil {
		return err
	}
	if grace != nil {
		if err := c.stopInPlace(ctx, v, u, grace); err != nil {
			return err
		}
	}
	w := u.Workload
	_, err := c.API.Transact(ctx, prune.DeleteOp(w, sdk.DeleteOptions{Propagation: metav1.DeletePropagationForeground}))
	if txn.Ignore(err, apierrors.IsNotFound) != nil {
		return errors.New(sdk.Reason(err))
	}
	if err := c.awaitPods(ctx, v, grace, func(s watched.Snapshot) []*corev1.Pod { return workload.Pods(s, w) }); err != nil {
		return err
	}
	remains := func(o sdk.Object) bool { return o.GetUID() == w.GetUID() || metav1.IsControlledBy(o, w) }
	gone, err := v.Within(ctx, verdict.ProgressTimeout, func(s watched.Snapshot) bool {
		return !slices.ContainsFunc(watched.All[sdk.Object](s), remains)
	})
	if err == nil && !gone {
		return fmt.Errorf("%s is still being deleted: check its finalizers, and run `muster status`", watched.KeyOf(w))
	}
	return err
}
