package provisioner

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// maxFillBackoff bounds the delay between attempts to fill a volume. Each may copy the volume and pause pods.
const maxFillBackoff = 5 * time.Minute

// A node fills sharedCopies volumes at a time, and spareCopies more for namespaces that have none in progress.
const sharedCopies, spareCopies = 4, 4

// backoff is when a failed task may run again.
type backoff struct {
	delay time.Duration
	until time.Time
}

// fillsItself reports whether a volume waits for data that is on this node.
func fillsItself(pv *corev1.PersistentVolume) bool {
	from, _ := localvolume.SourceOf(pv)
	return from.Snapshot != "" || from.Volume != "" || from.Trash != ""
}

// fill calls fillNow in the turn of the volume's namespace. Deleting the volume cancels it.
func (c *Controller) fill(ctx context.Context, cached *corev1.PersistentVolume) error {
	var namespace string
	if ref := cached.Spec.ClaimRef; ref != nil {
		namespace = ref.Namespace
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer c.cfg.Volumes.OnChange(func(old, now *corev1.PersistentVolume) {
		if old != nil && old.UID == cached.UID && (now == nil || now.DeletionTimestamp != nil) {
			cancel()
		}
	})()
	release, err := c.copies.Acquire(ctx, namespace)
	if err != nil {
		return nil // The volume was deleted, or the agent is stopping.
	}
	defer release()
	if err := c.fillNow(ctx, cached); ctx.Err() == nil {
		return err
	}
	return nil
}

// fillNow gives a volume the data of its source, and then lets its pods start. It rereads the
// PersistentVolume, because the pods may have started and emptied the volume since the cache was updated.
func (c *Controller) fillNow(ctx context.Context, cached *corev1.PersistentVolume) error {
	pv, err := sdk.Get[*corev1.PersistentVolume](ctx, c.cfg.Client, "", cached.Name)
	if apierrors.IsNotFound(err) || (err == nil && (pv.UID != cached.UID || !fillsItself(pv))) {
		c.postponeFill(cached) // Do not repeat the request until the cache has caught up.
		return nil
	}
	if err != nil {
		return err
	}
	from, _ := localvolume.SourceOf(pv)
	handle := pv.Spec.CSI.VolumeHandle
	if !c.cfg.InUse(volumebinding.LocalDriver, handle) {
		c.claimEvent(pv, corev1.EventTypeNormal, "VolumePopulating", "Copying the data on node %s", volumebinding.LocalHost(pv))
		err := c.cfg.Fill(ctx, handle, volumebinding.Size(pv.Spec.Capacity), from)
		if err != nil && !errors.Is(err, directory.ErrHasData) {
			if ctx.Err() == nil {
				c.claimEvent(pv, corev1.EventTypeWarning, "VolumePopulateFailed", "The data could not be copied: %v", err)
			}
			c.postponeFill(pv)
			return err
		}
	}
	// An earlier attempt may have been killed between its rename and its sync.
	if err := directory.Sync(c.cfg.Local.Path(handle)); err != nil {
		return err
	}
	annotations := map[string]any{localvolume.AnnotationSource: nil}
	for key, value := range persistent.Describe(c.cfg.Local, handle) {
		annotations[key] = value
	}
	if _, err := sdk.MergePatch[*corev1.PersistentVolume](ctx, c.cfg.Client, "", pv.Name, "", map[string]any{
		"metadata": map[string]any{"uid": pv.UID, "annotations": annotations},
	}); err != nil {
		return fmt.Errorf("remove the data source: %w", err)
	}
	c.claimEvent(pv, corev1.EventTypeNormal, "VolumePopulated", "The data is complete")
	return nil
}

func (c *Controller) postponeFill(pv *corev1.PersistentVolume) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delay := min(max(retry, 2*c.fills[pv.UID].delay), maxFillBackoff)
	c.fills[pv.UID] = backoff{delay: delay, until: time.Now().Add(delay)}
	time.AfterFunc(delay, c.notify)
}

// claimEvent records an event on a volume's PVC, which its owner can read.
func (c *Controller) claimEvent(pv *corev1.PersistentVolume, eventType, reason, format string, args ...any) {
	var on sdk.Object = pv
	if ref := pv.Spec.ClaimRef; ref != nil {
		on = &corev1.PersistentVolumeClaim{Namespace: ref.Namespace, Name: ref.Name, UID: ref.UID}
	}
	c.cfg.Events.Event(on, eventType, reason, format, args...)
}
