package autobackup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/volumerepo"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// verifyEvery is the least time between a server's scheduled verifications. It lets a backup every 12 hours be a little early.
	verifyEvery = 11 * time.Hour
	// verificationsPerMonth turns the budget of 12 hours into a limit for all servers together.
	verificationsPerMonth = 60
	// verifyOnRequest is how many bytes a requested backup verifies even if none are due. It is far below a provider's daily limit.
	verifyOnRequest = 128 << 20
	// verifyTime is how long the verification may delay a backup, for each GiB of its budget.
	verifyTime = 2 * time.Minute
	// inspectTimeout bounds the check of a volume's last snapshot after damage was found in another.
	inspectTimeout = time.Minute
)

// errUnverified means that a verification could not read the destination.
var errUnverified = errors.New("verify stored data")

// isDamage reports whether an error means that files of a repository are missing or altered.
func isDamage(err error) bool {
	is := func(kind error) bool { return errors.Is(err, kind) }
	return slices.ContainsFunc([]error{restic.ErrDamaged, restic.ErrNoRepository, restic.ErrWrongPassword, fs.ErrNotExist}, is)
}

// RestoreFailed takes note of the damage, if any, for which a restore of data has failed. A volume whose last snapshot may
// be affected counts as failed until its next backup.
func (s *Service) RestoreFailed(ctx context.Context, data backup.Volume, cause error) {
	if !isDamage(cause) || data.Password == "" {
		return
	}
	// Otherwise the restore may have searched a destination that never had the repository.
	opened := errors.Is(cause, restic.ErrDamaged)
	view := s.config.Replica.Store().View()
	for _, v := range backup.AllVolumes(view) {
		switch {
		case v.Password != data.Password: // Only one repository has a password.
		case read[volumeRecord](view, v.Key()).value.Damage != nil:
		case opened && v.Snapshot == data.Snapshot:
			s.recordDamage(ctx, v, cause)
		case v.Place == s.target().own.Place, opened && v.Location == s.target().own.Location:
			s.inspect(ctx, v, cause)
		}
	}
}

// inspect records damage that was found in a volume's repository, unless the last snapshot is known to be unaffected.
func (s *Service) inspect(ctx context.Context, v backup.Volume, cause error) {
	err := s.checkSnapshot(ctx, v, cause)
	if isDamage(err) {
		s.recordDamage(ctx, v, err)
	} else if err != nil {
		s.recordDamage(ctx, v, cause)
	}
}

func (s *Service) checkSnapshot(ctx context.Context, v backup.Volume, cause error) error {
	if v.Snapshot == "" {
		return nil
	}
	id, err := restic.ParseID(v.Snapshot)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	tree, err := s.target().storage.Tree()
	if err != nil {
		return err
	}
	defer tree.Close()
	repository, err := restic.Open(ctx, volumerepo.Backend(tree, v.Repository), v.Password)
	if err != nil {
		return err
	}
	if repository.Mark(ctx, cause) != nil {
		return cause // The record keeps what the repository cannot.
	}
	return repository.Check(ctx, id)
}

// recordDamage marks a volume as failed, unless it has got a newer snapshot.
func (s *Service) recordDamage(ctx context.Context, v backup.Volume, cause error) {
	view := s.config.Replica.Store().View()
	stored := read[volumeRecord](view, v.Key())
	if stored.revision == 0 || stored.value.Snapshot != v.Snapshot || stored.value.Damage != nil {
		return
	}
	stored.value.setDamage(cause)
	if _, err := s.apply(ctx, stored.put()); err != nil {
		s.logger.Debug("recording the damage of a backup failed", "volume", v.Handle, "error", err)
	}
	s.reportDamage(ctx, v, cause)
}

// reportDamage tells the administrator of damage, which outlasts a backup that stores the data again.
func (s *Service) reportDamage(ctx context.Context, v backup.Volume, cause error) {
	message := fmt.Sprintf("%s: %s. Backups that were taken until now may be incomplete: check the destination's storage",
		titleOf(v), damageOf(cause).Message)
	s.logger.Error("backups need attention", "place", v.Place, "error", message)
	s.warn(ctx, "BackupDamaged", v.Place+": "+message)
}

// verify reads a sample of the stored packs, and returns the handles whose damage it has recorded. It follows the backups,
// so that it cannot use up a provider's daily limit before them. unverified describes a failure other than damage.
func (r *volumeRun) verify(ctx context.Context, isRequested bool) (damaged []string, unverified error) {
	budget := r.target().VerifyMiB
	isDue := isRequested || time.Since(r.verified) >= verifyEvery
	if budget == 0 || !isDue || ctx.Err() != nil {
		return nil, nil
	}
	r.verified = time.Now()
	progress := "verifying stored data"
	r.progress.Store(&progress)
	gibibytes := (budget + 1023) / 1024
	limit := min(verifyTime*time.Duration(gibibytes), r.volumesTimeout()/4)
	allowed := volumerepo.Budget{Bytes: int64(budget) << 20, Time: limit}
	allowed.Monthly = min(storedSize(r.config.Replica.Store().View(), r.target().own.Place), verificationsPerMonth*allowed.Bytes)
	if isRequested {
		allowed.Least = verifyOnRequest
	}
	failures, err := r.repositories.Verify(ctx, allowed)
	for _, handle := range slices.Sorted(maps.Keys(failures)) {
		key := backup.Volume{Place: r.target().own.Place, Handle: handle}
		stored := read[backup.Volume](r.config.Replica.Store().View(), key.Key())
		cause := failures[handle]
		switch {
		case !isDamage(cause):
			err = errors.Join(err, fmt.Errorf("%s: %w", r.repositories.Path(handle), cause))
		case stored.revision == 0: // The volume was deleted. Pruning repairs its repository.
			r.reportDamage(ctx, key, cause)
		default:
			r.recordDamage(ctx, stored.value, cause)
			damaged = append(damaged, handle)
		}
	}
	if err != nil {
		return damaged, fmt.Errorf("%w: %w", errUnverified, err)
	}
	return damaged, nil
}

// storedSize returns the size of the volumes' last backups in a destination, and at least 1.
func storedSize(view state.View, place string) int64 {
	size := int64(1)
	for _, v := range backup.AllVolumes(view) {
		if v.Place == place {
			size += v.Size
		}
	}
	return size
}

// repair repairs the repository of a volume whose record reports damage. Afterwards the record's error describes what
// the last snapshot still lacks.
func (r *volumeRun) repair(ctx context.Context, v *volumeRecord) error {
	repository, _, err := r.repositories.Open(ctx, v.Handle, v.Password)
	if err != nil {
		return err
	}
	// The server that found the damage may have been unable to write the mark.
	if err := repository.Mark(ctx, &restic.DamageError{Message: v.Damage.Message, File: v.Damage.File}); err != nil {
		return err
	}
	if err := repository.Repair(ctx); err != nil {
		return err
	}
	if id, invalid := restic.ParseID(v.Snapshot); invalid == nil {
		err = repository.Check(ctx, id)
	}
	switch {
	case err == nil:
		v.clearError()
	case isDamage(err):
		v.setDamage(err)
	default:
		return err
	}
	return nil
}
