package volumerepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// Retention is what Prune keeps. Prune adds the content of the inventories to its maps.
type Retention struct {
	// Handles are the volumes that keep their repository and its newest snapshot.
	Handles map[string]bool
	// Empty are the volumes whose last backup has no data. They also keep their newest snapshot with data.
	Empty map[string]bool
	// Uploading are the volumes whose next backup continues an upload. They keep the data that no snapshot needs.
	Uploading map[string]bool
	// Backups has the number of volumes of each backup that should have an inventory, by the name of its file.
	Backups map[string]int
	// Snapshots holds IDs in hex.
	Snapshots map[string]bool
	// Expired reports whether a backup of the cluster has been deleted. An inventory that is not named after a
	// backup never expires.
	Expired func(backup.Name) bool
}

// Prune removes the snapshots and repositories that are not retained. It removes none unless it can read all
// inventories. A repository that fails does not stop the others, and is passed to failed.
//
// lost has, for each of keep.Backups, how many of its snapshots can no longer be restored. After an error, more may be lost.
func (s Set) Prune(ctx context.Context, keep Retention, failed func(handle string, err error)) (lost map[string]int, err error) {
	files, err := s.Tree.List(ctx, s.dir(), false)
	if err != nil {
		return nil, err
	}
	inventories, err := s.retainedInventories(ctx, files, keep)
	if err != nil {
		return nil, err
	}
	named := map[string][]restic.ID{} // by handle
	for _, entries := range inventories {
		for _, e := range entries {
			keep.Handles[e.handle] = true
			keep.Snapshots[e.snapshot.String()] = true
			if !slices.Contains(named[e.handle], e.snapshot) {
				named[e.handle] = append(named[e.handle], e.snapshot)
			}
		}
	}
	incomplete, err := s.pruneRepositories(ctx, handlesIn(files), named, keep, failed)
	lost = map[string]int{}
	for file, volumes := range keep.Backups {
		entries, exists := inventories[inventoryOf(file)]
		if !exists { // Its snapshots are no longer retained.
			lost[file] = volumes
		}
		for _, e := range entries {
			if slices.Contains(incomplete[e.handle], e.snapshot) {
				lost[file]++
			}
		}
	}
	return lost, err
}

// retainedInventories removes the expired inventories of a listing, and returns the others by name. It also looks for those
// of keep.Backups, in case the listing is incomplete.
func (s Set) retainedInventories(ctx context.Context, files []storage.File, keep Retention) (map[string]inventory, error) {
	inventories := map[string]inventory{}
	for _, f := range files {
		base, ok := strings.CutSuffix(f.Name, inventorySuffix)
		if !ok {
			continue
		}
		var err error
		if of, ok := backup.ParseName(base + ageSuffix); ok && keep.Expired(of) {
			err = s.Tree.Remove(ctx, s.Path(f.Name))
		} else {
			inventories[f.Name], err = s.readInventory(ctx, f.Name)
		}
		if err != nil {
			return nil, err
		}
	}
	for file := range keep.Backups {
		name := inventoryOf(file)
		if _, isRead := inventories[name]; isRead {
			continue
		}
		entries, err := s.readInventory(ctx, name)
		if err == nil {
			inventories[name] = entries
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return inventories, nil
}

// pruneRepositories prunes the listed repositories, and returns those of the named snapshots that are incomplete, by handle.
func (s Set) pruneRepositories(
	ctx context.Context, listed []string, named map[string][]restic.ID, keep Retention, failed func(string, error),
) (incomplete map[string][]restic.ID, err error) {
	incomplete = map[string][]restic.ID{}
	for _, handle := range listed {
		var cause error
		incomplete[handle], cause = s.pruneRepository(ctx, handle, named[handle], keep)
		if cause != nil {
			failed(handle, cause)
			err = errors.Join(err, fmt.Errorf("prune %s: %w", s.Path(handle), cause))
		}
		if unavailable(ctx, err) || ctx.Err() != nil {
			return incomplete, err
		}
	}
	for handle, snapshots := range named {
		if slices.Contains(listed, handle) {
			continue
		}
		// The backups have the password too, so only a repository that is gone is lost.
		_, cause := s.Tree.Load(ctx, s.Path(handle)+"/config", 0, 0)
		if errors.Is(cause, fs.ErrNotExist) {
			incomplete[handle] = snapshots
		}
	}
	return incomplete, err
}

// pruneRepository returns those of the named snapshots that are incomplete.
func (s Set) pruneRepository(ctx context.Context, handle string, named []restic.ID, keep Retention) (incomplete []restic.ID, err error) {
	repository, err := s.OpenExisting(ctx, handle)
	switch {
	case errors.Is(err, restic.ErrNoRepository):
		return named, s.removeIfEmpty(ctx, handle, keep)
	case errors.Is(err, restic.ErrDamaged):
		return named, err
	case err != nil:
		return nil, err
	}
	// No backup repairs the repository of a deleted volume.
	marked := errors.Is(repository.KnownDamage(ctx), restic.ErrDamaged)
	if marked {
		if err := repository.Repair(ctx); err != nil {
			return nil, err
		}
	}
	snapshots, err := repository.Snapshots(ctx)
	if err != nil {
		return nil, err
	}
	forget, err := expiredSnapshots(ctx, repository, handle, snapshots, keep)
	if err != nil {
		return nil, err
	}
	isChecked := false
	switch {
	case len(forget) == 0 && !marked:
	case keep.Uploading[handle] && !marked:
		err = repository.RemoveSnapshots(ctx, forget)
	default:
		err = Forget(ctx, repository, forget, named...)
		isChecked = err == nil && hasAll(snapshots, named)
	}
	if errors.Is(err, restic.ErrLocked) {
		err = nil // A restore is running. The next backup prunes the repository.
	}
	if !isChecked && len(named) > 0 && !unavailable(ctx, err) {
		var unchecked error
		incomplete, unchecked = repository.Incomplete(ctx, named)
		err = cmp.Or(err, unchecked)
	}
	if err != nil {
		return incomplete, err
	}
	return incomplete, s.removeIfEmpty(ctx, handle, keep)
}

func hasAll(snapshots []restic.Snapshot, ids []restic.ID) bool {
	return !slices.ContainsFunc(ids, func(id restic.ID) bool {
		return !slices.ContainsFunc(snapshots, func(s restic.Snapshot) bool { return s.ID == id })
	})
}

// expiredSnapshots returns those of a repository's snapshots that are not retained.
func expiredSnapshots(
	ctx context.Context, repository *restic.Repository, handle string, snapshots []restic.Snapshot, keep Retention,
) (forget []restic.ID, err error) {
	if keep.Empty[handle] {
		if err := keepLastData(ctx, repository, snapshots, keep); err != nil {
			return nil, err
		}
	}
	if keep.Handles[handle] && len(snapshots) > 0 {
		// The recorded ID is not enough: `restic tag` changes it.
		snapshots = snapshots[:len(snapshots)-1]
	}
	for _, snapshot := range snapshots {
		if !keep.Snapshots[snapshot.ID.String()] {
			forget = append(forget, snapshot.ID)
		}
	}
	return forget, nil
}

// keepLastData retains the newest of the snapshots that has data, and newer ones that are damaged and so may have data.
func keepLastData(ctx context.Context, repository *restic.Repository, snapshots []restic.Snapshot, keep Retention) error {
	for _, snapshot := range slices.Backward(snapshots) {
		switch has, err := repository.HasContent(ctx, snapshot.ID); {
		case errors.Is(err, restic.ErrDamaged):
			keep.Snapshots[snapshot.ID.String()] = true
		case err != nil:
			return err
		case has:
			keep.Snapshots[snapshot.ID.String()] = true
			return nil
		}
	}
	return nil
}

// Forget removes snapshots and the data that no snapshot needs. It repairs a repository whose damage prevents that.
// expected is as for restic.Repository.Prune.
func Forget(ctx context.Context, repository *restic.Repository, snapshots []restic.ID, expected ...restic.ID) error {
	err := repository.Prune(ctx, snapshots, expected...)
	if !errors.Is(err, restic.ErrDamaged) {
		return err
	}
	if unrepaired := repository.Repair(ctx); unrepaired != nil {
		return errors.Join(err, unrepaired)
	}
	if err = repository.Prune(ctx, nil, expected...); errors.Is(err, restic.ErrDamaged) {
		return fmt.Errorf("a snapshot cannot be restored completely, and no space is freed until it expires: %w", err)
	}
	return err
}

// removeIfEmpty removes a repository that has neither a volume nor a snapshot. The password goes last, so that
// the next Prune finds what an interruption has left.
func (s Set) removeIfEmpty(ctx context.Context, handle string, keep Retention) error {
	if keep.Handles[handle] {
		return s.Tree.Tidy(ctx, s.Path(handle))
	}
	files, err := s.Tree.List(ctx, s.Path(handle), true)
	if err != nil || slices.ContainsFunc(files, func(f storage.File) bool { return strings.HasPrefix(f.Name, "snapshots/") }) {
		return err
	}
	for _, f := range slices.Insert(files, 0, storage.File{Name: "config"}) {
		if err := s.Tree.Remove(ctx, s.Path(handle)+"/"+f.Name); err != nil {
			return err
		}
	}
	if err := s.Tree.Tidy(ctx, s.Path(handle)); err != nil {
		return err
	}
	return s.Tree.Remove(ctx, s.Path(handle)+ageSuffix)
}
