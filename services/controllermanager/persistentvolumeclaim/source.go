package persistentvolumeclaim

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

// Snapshots resolves VolumeSnapshots from caches. Its methods are called concurrently, and do not block.
type Snapshots interface {
	// Origin returns a snapshot's data, or an error that tells the user why the data cannot be copied now.
	Origin(namespace, name string) (volumes.Origin, error)
	// Input enqueues the PVCs whose data source is a VolumeSnapshot that has changed.
	Input() controller.Input
}

// origin resolves the data source of a PVC for which volumebinding.Copies is true.
func (c *Controller) origin(claim *corev1.PersistentVolumeClaim) (volumes.Origin, error) {
	name := volumebinding.SourceClaim(claim)
	if name == "" {
		return c.snapshots.Origin(claim.Namespace, volumebinding.SourceSnapshot(claim))
	}
	source, ok := c.cache.Claims.Get(claim.Namespace, name)
	if !ok {
		return volumes.Origin{}, fmt.Errorf("PersistentVolumeClaim %q not found", name)
	}
	volume, _ := c.cache.Volumes.Get("", source.Spec.VolumeName)
	return cloneOrigin(source, volume)
}

// cloneOrigin returns the data of a PVC that is to be cloned. volume may be nil.
func cloneOrigin(source *corev1.PersistentVolumeClaim, volume *corev1.PersistentVolume) (volumes.Origin, error) {
	unusable := func(why string) (volumes.Origin, error) {
		return volumes.Origin{}, fmt.Errorf("PersistentVolumeClaim %q %s", source.Name, why)
	}
	switch {
	case source.DeletionTimestamp != nil:
		return unusable("is being deleted")
	case !volumebinding.Bound(source) || volume == nil || !volumebinding.ClaimedBy(volume, source):
		return unusable("is not bound yet")
	case volumebinding.LocalHost(volume) == "":
		return unusable("does not have a local volume; use the StorageClass of that PVC")
	case localvolume.PlacementOf(volume).Move != nil:
		return unusable("is being moved to another node")
	}
	if _, waiting := localvolume.SourceOf(volume); waiting {
		return unusable("is still waiting for its own data")
	}
	return volumes.Origin{
		Source: localvolume.Source{Volume: volume.Spec.CSI.VolumeHandle}, Host: volumebinding.LocalHost(volume),
		Size: volumebinding.Size(volume.Spec.Capacity), Objects: []sdk.AnyObject{source, volume},
	}, nil
}

// cloning returns a PVC whose volume is still being copied from the given PVC's volume, or "". A clone is bound
// only while its source is not being deleted, so a cache that shows the deletion shows the clone too.
func (c *Controller) cloning(ctx context.Context, source *corev1.PersistentVolumeClaim) (string, error) {
	for _, clone := range c.cache.Clones(source.Namespace, source.Name) {
		if clone.Spec.VolumeName == "" {
			continue
		}
		volume, err := c.volume(ctx, clone.Spec.VolumeName)
		if err != nil {
			return "", err
		}
		if volume == nil {
			continue
		}
		if s, _ := localvolume.SourceOf(volume); s.Volume != "" {
			return clone.Name, nil
		}
	}
	return "", nil
}

// withRelatives returns a PVC, the PVC that it is cloned from, and its unbound clones.
func (c *Controller) withRelatives(claim *corev1.PersistentVolumeClaim) []controller.Request {
	out := controller.Self(claim)
	if source := volumebinding.SourceClaim(claim); source != "" {
		out = append(out, controller.Request{Namespace: claim.Namespace, Name: source})
	}
	for _, clone := range c.cache.Clones(claim.Namespace, claim.Name) {
		if !volumebinding.Bound(clone) {
			out = append(out, controller.Self(clone)...)
		}
	}
	return out
}
