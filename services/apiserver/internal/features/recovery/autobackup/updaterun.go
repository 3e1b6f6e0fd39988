package autobackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// updateTimeout limits how long a backup before an update delays the other backups. The next backup reuses what it has uploaded.
const updateTimeout = time.Hour

// runUpdate takes a backup before an update, while this server has the lease.
func (s *Service) runUpdate(ctx context.Context, p destination, job *updateJob) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		select {
		case <-job.abandoned:
			cancel()
		case <-ctx.Done():
		}
	})
	view, err := s.latest(ctx)
	if err != nil {
		return err
	}
	if err := cmp.Or(s.checkUpdates(view), job.Check(view)); err != nil {
		return err
	}
	batches, err := batchesWith(view, job.Volumes)
	if err != nil {
		return err
	}
	if !s.isMounted(ctx, s.target(), &p) || !s.responds(ctx, &p) {
		return errors.New(p.Error)
	}
	s.rememberCurrent(ctx)
	if err := s.backUpBatches(ctx, view, batches); err != nil {
		return err
	}
	if err := s.putUpdate(ctx, batches, job); err != nil {
		return err
	}
	if err := s.pruneUpdates(ctx); err != nil { // The next scheduled backup tries again, and reports the failure in the status.
		s.logger.Warn("pruning the backups from before updates failed", "place", s.target().own.Place, "error", err)
	}
	return nil
}

// batchesWith returns the batches that have the named PersistentVolumes, or why one of these is not backed up.
func batchesWith(view state.View, names []string) ([]batch, error) {
	isWanted := func(v volume) bool { return slices.Contains(names, v.name) }
	volumes := volumesIn(view)
	for _, v := range volumes {
		if isWanted(v) && v.reason != "" {
			return nil, UnavailableError(fmt.Sprintf("PVC %s is not backed up, and `muster volume list` says why", v.title()))
		}
	}
	batches := batchesIn(view, groupsIn(view, volumes), func(volume) bool { return false })
	return slices.DeleteFunc(batches, func(b batch) bool { return !slices.ContainsFunc(b.volumes, isWanted) }), nil
}

// backUpBatches stops at the first batch that fails. If ctx ends, the volumes' records show no failure.
func (s *Service) backUpBatches(ctx context.Context, view state.View, batches []batch) error {
	repositories, err := s.openRepositories()
	if err != nil {
		return err
	}
	defer repositories.Tree.Close()
	defer s.progress.Store(nil)
	repositories.Admit = s.reserveForVolumes(view)
	work, cancel := context.WithTimeoutCause(ctx, updateTimeout, fmt.Errorf("the volumes were not backed up within %v", updateTimeout))
	defer cancel()
	work, abort := context.WithCancelCause(work)
	defer abort(nil)
	r := &volumeRun{Service: s, repositories: repositories, abort: abort, done: map[string]bool{}, bytes: map[string]int64{}}
	for _, b := range batches {
		r.total += len(b.volumes)
	}
	for _, b := range batches {
		// No time is kept for a retry or for the other batches, because the restore point needs this batch.
		r.update(func() { r.waiting = 1 })
		b.divisible = false
		b.needsPause = true // A restore point must show one instant.
		b.partial = b.partial || len(batches) > 1
		if err := r.backUpBatch(ctx, work, b); err != nil {
			return err
		}
		if first := b.volumes[0]; !r.done[first.handle] {
			latest, err := s.latest(ctx)
			return cmp.Or(err, errors.New(r.recordOf(latest, first).Error))
		}
	}
	return nil
}

// putUpdate stores the state, with the description that makes the file a restore point.
func (s *Service) putUpdate(ctx context.Context, batches []batch, job *updateJob) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	view, err := s.latest(ctx)
	if err != nil {
		return err
	}
	update := backup.Update{Place: s.target().own.Place, Namespace: job.Namespace}
	update.SetMoment(job.Moment)
	job.together = true
	for _, b := range batches {
		for _, v := range b.volumes {
			saved := read[volumeRecord](view, backup.Volume{Place: update.Place, Handle: v.handle}.Key()).value
			if saved.Snapshot != "" && slices.Contains(job.Volumes, v.name) {
				update.Handles = append(update.Handles, v.handle)
				job.together = job.together && !saved.Inconsistent
			}
		}
	}
	if len(update.Handles) == 0 {
		return UnavailableError("the volumes have no data yet")
	}
	name := backup.Name{Time: time.Now().Truncate(time.Second), Cluster: backup.ShortID(s.config.ClusterID), Server: s.config.Name, BeforeUpdate: true}
	f := file{Name: name.String()}
	if _, err := s.apply(ctx, record[backup.Update]{key: backup.UpdateKey(f.Name), value: update}.put()); err != nil {
		return err
	}
	view, origin, err := s.origin(ctx)
	if err != nil {
		return err
	}
	if err := s.saveInventory(ctx, view, name, &f); err != nil {
		return err
	}
	return s.write(ctx, view, origin, &f)
}
