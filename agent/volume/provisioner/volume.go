package provisioner

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// task is an idempotent operation on a volume.
type task func(ctx context.Context, pv *corev1.PersistentVolume) error

// nextTask returns the volume's pending task, or nil.
func (c *Controller) nextTask(pv *corev1.PersistentVolume) task {
	if pv.DeletionTimestamp != nil {
		if !slices.Contains(pv.Finalizers, volumebinding.LocalData) || slices.Contains(pv.Finalizers, volumebinding.VolumeProtection) || c.cfg.InUse(volumebinding.LocalDriver, pv.Spec.CSI.VolumeHandle) {
			return nil
		}
		if c.isCloned(pv) {
			return nil
		}
		return c.remove
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if fillsItself(pv) && !time.Now().Before(c.fills[pv.UID].until) {
		return c.fill
	}
	if pv.Status.Phase == corev1.VolumeBound && c.sized[pv.UID] != volumebinding.Size(pv.Spec.Capacity) {
		return c.resize
	}
	return nil
}

// isCloned reports whether another volume is waiting for this volume's data.
func (c *Controller) isCloned(pv *corev1.PersistentVolume) bool {
	return slices.ContainsFunc(c.cfg.Volumes.List(), func(other *corev1.PersistentVolume) bool {
		from, _ := localvolume.SourceOf(other)
		return other.DeletionTimestamp == nil && from.Volume == pv.Spec.CSI.VolumeHandle
	})
}

// remove deletes the data, unless it must be retained, and removes the finalizer. Deletion may be irreversible,
// so it rereads the PersistentVolume: the cache may be stale, and a volume of the same name may have been
// created since.
func (c *Controller) remove(ctx context.Context, cached *corev1.PersistentVolume) error {
	pv, err := sdk.Get[*corev1.PersistentVolume](ctx, c.cfg.Client, "", cached.Name)
	if apierrors.IsNotFound(err) || (err == nil && (pv.UID != cached.UID || !slices.Contains(pv.Finalizers, volumebinding.LocalData))) {
		return nil
	}
	if err != nil {
		return err
	}
	handle := pv.Spec.CSI.VolumeHandle
	if why := c.retainReason(pv); why != "" {
		c.cfg.Events.Event(pv, corev1.EventTypeNormal, "VolumeKept", "The data is retained in %s on node %s because %s", c.cfg.Local.Path(handle), volumebinding.LocalHost(pv), why)
	} else if err := c.detached(ctx, func() error { return c.cfg.Delete(pv) }); err != nil {
		if ctx.Err() == nil {
			c.cfg.Events.Event(pv, corev1.EventTypeWarning, "VolumeFailedDelete", "%v", err)
		}
		return err
	}
	finalizers := slices.DeleteFunc(slices.Clone(pv.Finalizers), func(f string) bool { return f == volumebinding.LocalData })
	_, err = sdk.MergePatch[*corev1.PersistentVolume](ctx, c.cfg.Client, "", pv.Name, "", map[string]any{
		"metadata": map[string]any{"resourceVersion": pv.ResourceVersion, "uid": pv.UID, "finalizers": finalizers},
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("remove finalizer: %w", err)
	}
	return nil
}

// retainReason returns why the data is kept after its volume is deleted, or "".
func (c *Controller) retainReason(pv *corev1.PersistentVolume) string {
	if policy := pv.Spec.PersistentVolumeReclaimPolicy; policy != corev1.PersistentVolumeReclaimDelete {
		return fmt.Sprintf("the reclaim policy is %s", policy)
	}
	if pv.Status.Phase != corev1.VolumeReleased {
		return "the volume was not released by a PVC"
	}
	if h := pv.Spec.CSI.VolumeHandle; strings.HasPrefix(h, ".") || strings.ContainsRune(h, '/') {
		return fmt.Sprintf("%q is not a valid volume handle", h)
	}
	// Users create a second PersistentVolume to move data to another namespace.
	for _, other := range c.cfg.Volumes.List() {
		if other.UID != pv.UID && other.DeletionTimestamp == nil && other.Spec.CSI.VolumeHandle == pv.Spec.CSI.VolumeHandle {
			return fmt.Sprintf("PersistentVolume %s also uses it", other.Name)
		}
	}
	return ""
}

// resize expands a volume to its capacity, and updates its PVC.
func (c *Controller) resize(ctx context.Context, pv *corev1.PersistentVolume) error {
	size := *pv.Spec.Capacity.Storage()
	if err := c.cfg.Local.Grow(ctx, driver.Volume{Handle: pv.Spec.CSI.VolumeHandle, Size: size.Value()}); err != nil {
		return err
	}
	ref := pv.Spec.ClaimRef
	claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, c.cfg.Client, ref.Namespace, ref.Name)
	if err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	if err == nil && claim.UID == ref.UID && volumebinding.Bound(claim) && claim.Status.Capacity.Storage().Cmp(size) < 0 {
		claim = claim.DeepCopy()
		volumebinding.MarkResized(&claim.Status, size)
		if _, err := sdk.UpdateStatus(ctx, c.cfg.Client, claim); err != nil {
			return err
		}
		c.cfg.Events.Event(claim, corev1.EventTypeNormal, "FileSystemResizeSuccessful", "The volume was expanded to %s", size.String())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sized[pv.UID] = size.Value()
	return nil
}
