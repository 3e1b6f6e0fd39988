package autobackup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/backup/volumerepo"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// reserveForVolumes returns a check that keeps uploads out of the space that was granted to volumes. It returns nil unless
// the destination is on the disk of such volumes.
func (s *Service) reserveForVolumes(view state.View) func(bytes int64) error {
	dir, ok := s.target().storage.(*storage.Directory)
	if !ok {
		return nil
	}
	var unused int64
	each(view, "persistentvolumes", func(pv *corev1.PersistentVolume) {
		path := pv.Annotations[localvolume.AnnotationPath]
		if volumebinding.LocalHost(pv) != "" && filepath.IsAbs(path) && filepath.Base(path) == pv.Spec.CSI.VolumeHandle {
			unused += storage.Unused(dir.Dir, path, volumebinding.Size(pv.Spec.Capacity))
		}
	})
	if unused <= 0 {
		return nil
	}
	free, err := dir.Free(dir.Dir)
	if err != nil {
		return nil // The uploads report it.
	}
	keep := spaceToLeave(unused, int64(free))
	return func(bytes int64) error {
		if err := dir.CheckSpace(keep + bytes); err != nil {
			return fmt.Errorf("%w, or choose another disk with `muster backup setup` (%d MiB are kept for the volumes on this one)", err, keep>>20)
		}
		return nil
	}
}

// spaceToLeave returns how many free bytes are kept for volumes that may grow by unused bytes. If sizes are not
// enforced, volumes may have requested more than the disk has, which must not end all backups.
func spaceToLeave(unused, free int64) int64 {
	if unused > free {
		return free / 2
	}
	return unused
}

// discard removes a snapshot, which may be zero, and everything else that a failed backup has uploaded.
func (r *volumeRun) discard(ctx context.Context, handle string, snapshot restic.ID) error {
	repository, err := r.repositories.OpenExisting(ctx, handle)
	if err == nil {
		var forget []restic.ID
		if snapshot != (restic.ID{}) {
			forget = append(forget, snapshot)
		}
		last, _ := restic.ParseID(r.recordOf(r.config.Replica.Store().View(), volume{handle: handle}).Snapshot) // A first backup has none.
		err = volumerepo.Forget(ctx, repository, forget, last)
	}
	if err != nil && !errors.Is(err, restic.ErrNoRepository) {
		return fmt.Errorf("remove the partial upload: %w", err)
	}
	return nil
}

// reclaim frees a full destination of the uploads that failed volumes have kept for their next attempt.
func (r *volumeRun) reclaim(ctx context.Context, view state.View) {
	for _, v := range backup.AllVolumes(view) {
		if v.Place != r.target().own.Place || v.Error == "" || v.Password == "" {
			continue
		}
		if err := r.discard(ctx, v.Handle, restic.ID{}); err != nil { // The volume is reported as failed anyway.
			r.logger.Debug("reclaiming space failed", "volume", v.Handle, "error", err)
		}
	}
}
