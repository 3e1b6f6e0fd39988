package volumerepo

import (
	"context"
	"errors"
	"fmt"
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
	// Snapshots holds IDs in hex.
	Snapshots map[string]bool
	// Expired reports whether a backup of the cluster has been deleted. An inventory that is not named after a
	// backup never expires.
	Expired func(backup.Name) bool
}

// Prune removes the snapshots and repositories that are not retained. It removes none unless it can read all
// inventories. A repository that fails does not stop the others, and is passed to failed.
func (s Set) Prune(ctx context.Context, keep Retention, failed func(handle string, err error)) error {
	files, err := s.Tree.List(ctx, s.dir(), false)
	if err != nil {
		return err
	}
	for _, f := range files {
		base, ok := strings.CutSuffix(f.Name, inventorySuffix)
		if !ok {
			continue
		}
		if of, ok := backup.ParseName(base + ageSuffix); ok && keep.Expired(of) {
			err = s.Tree.Remove(ctx, s.Path(f.Name))
		} else {
			err = s.readInventory(ctx, f.Name, keep)
		}
		if err != nil {
			return err
		}
	}
	for _, handle := range handlesIn(files) {
		if cause := s.pruneRepository(ctx, handle, keep); cause != nil {
			failed(handle, cause)
			err = errors.Join(err, fmt.Errorf("prune %s: %w", s.Path(handle), cause))
		}
		if errors.Is(err, storage.ErrStalled) || ctx.Err() != nil {
			break
		}
	}
	return err
}

func (s Set) pruneRepository(ctx context.Context, handle string, keep Retention) error {
	repository, err := s.OpenExisting(ctx, handle)
	if errors.Is(err, restic.ErrNoRepository) {
		return s.removeIfEmpty(ctx, handle, keep)
	} else if err != nil {
		return err
	}
	// No backup repairs the repository of a deleted volume.
	marked := errors.Is(repository.KnownDamage(ctx), restic.ErrDamaged)
	if marked {
		if err := repository.Repair(ctx); err != nil {
			return err
		}
	}
	snapshots, err := repository.Snapshots(ctx)
	if err != nil {
		return err
	}
	if keep.Empty[handle] {
		if err := keepLastData(ctx, repository, snapshots, keep); err != nil {
			return err
		}
	}
	if keep.Handles[handle] && len(snapshots) > 0 {
		// The recorded ID is not enough: `restic tag` changes it.
		snapshots = snapshots[:len(snapshots)-1]
	}
	var forget []restic.ID
	for _, snapshot := range snapshots {
		if !keep.Snapshots[snapshot.ID.String()] {
			forget = append(forget, snapshot.ID)
		}
	}
	if len(forget) > 0 || marked {
		if err := Forget(ctx, repository, forget); errors.Is(err, restic.ErrLocked) {
			return nil // A restore is running. The next backup prunes the repository.
		} else if err != nil {
			return err
		}
	}
	return s.removeIfEmpty(ctx, handle, keep)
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
func Forget(ctx context.Context, repository *restic.Repository, snapshots []restic.ID) error {
	err := repository.Prune(ctx, snapshots)
	if !errors.Is(err, restic.ErrDamaged) {
		return err
	}
	if unrepaired := repository.Repair(ctx); unrepaired != nil {
		return errors.Join(err, unrepaired)
	}
	if err = repository.Prune(ctx, nil); errors.Is(err, restic.ErrDamaged) {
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
