package agent

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/replica/disk"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/cgroup"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// newSnapshots also cleans up after the previous agent, before a request can start to fill a volume.
func (a *Agent) newSnapshots() *snapshot.Manager {
	local := localVolumes(a.cfg.DataDir)
	if err := errors.Join(local.Clean(), disk.Disk{Local: local}.Clean()); err != nil {
		a.cfg.Logger.Warn("removing partially created volumes failed", "error", err)
	}
	keeper := space.New(space.Config{
		Local: local, Grants: a.volumeSizes, Reserve: a.evictionReserve, Trash: a.trash,
		Copies: func() []space.Grant { return disk.Grants(local) },
	})
	return snapshot.New(snapshot.Config{
		Local: local, Freezer: a.podFreezer, Space: keeper, Logger: a.cfg.Logger.With("component", "snapshot"),
		Intact: func(handle string) error { return a.replicas.Intact(handle) },
		Users: func(handle string) (pods []string, known bool) {
			if volumes := a.volumes.Load(); volumes != nil {
				return volumes.Users(handle), true
			}
			return nil, false
		},
		HostUsers: a.hostWriters,
		Awaited: func(handle string) (awaited, known bool) {
			own := a.ownVolumes.Load()
			return own != nil && slices.ContainsFunc(own.List(), func(pv *corev1.PersistentVolume) bool {
				from, _ := localvolume.SourceOf(pv)
				return from.Snapshot == handle && pv.DeletionTimestamp == nil
			}), own != nil
		},
	})
}

// volumeSizes returns the sizes of this node's volumes by handle.
func (a *Agent) volumeSizes() (sizes map[string]int64, known bool) {
	own := a.ownVolumes.Load()
	if own == nil {
		return nil, false
	}
	sizes = map[string]int64{}
	for _, pv := range own.List() {
		if pv.DeletionTimestamp != nil && pv.Status.Phase == corev1.VolumeReleased {
			continue // It will not grow, and its data may already be in the trash.
		}
		handle := pv.Spec.CSI.VolumeHandle
		sizes[handle] = max(sizes[handle], volumebinding.Size(pv.Spec.Capacity))
	}
	return sizes, true
}

func (a *Agent) podFreezer(ctx context.Context, podUID string) (cgroup.Freezer, error) {
	pod, err := a.cfg.Runtime.Pod(ctx, podUID)
	if errors.Is(err, runtime.ErrNotFound) || (err == nil && pod.Sandbox.CgroupPath == "") {
		return cgroup.Freezer{}, fs.ErrNotExist
	}
	if err != nil {
		return cgroup.Freezer{}, errors.New(err.Error()) // A missing socket must not pass for a missing cgroup.
	}
	return cgroup.FreezerOf(pod.Sandbox.CgroupPath)
}

// wakeVolumeUsers lets the pods of a volume retry their mounts when its data has arrived or it has moved. It
// also makes the shadows and the trash leave space for a new or expanded volume.
func (a *Agent) wakeVolumeUsers(old, now *corev1.PersistentVolume) {
	if old == nil || now == nil || volumebinding.Size(old.Spec.Capacity) != volumebinding.Size(now.Spec.Capacity) {
		a.snapshots.Changed()
	}
	if a.ownVolumes.Load() != nil { // The volumes of the first list are not new.
		a.trash.VolumeChanged(old, now)
	}
	if now == nil || now.Spec.ClaimRef == nil {
		return
	}
	var before map[string]string
	if old != nil {
		before = old.Annotations
	}
	changed := func(key string) bool { return before[key] != now.Annotations[key] }
	if changed(localvolume.AnnotationSource) || changed(localvolume.AnnotationPlacement) || changed(localvolume.AnnotationHeld) {
		a.retryMounts(now)
	}
}
