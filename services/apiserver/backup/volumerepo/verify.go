package volumerepo

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// Budget limits a verification, which starts no further pack once it has reached either limit.
type Budget struct {
	Bytes int64
	Time  time.Duration
	// Monthly, if set, also limits the bytes to this many in 30 days, counted from the previous verification.
	Monthly int64
	// Least is how many of the Bytes are exempt from Monthly.
	Least int64
}

// paced applies Monthly. Less than a pack is nothing, so that the time adds up. The first verification
// reads one pack to start that time, because the data has only just been written.
func (b Budget) paced(previous time.Time) Budget {
	const month, packSize = 30 * 24 * time.Hour, 4 << 20
	if b.Monthly == 0 {
		return b
	}
	elapsed := min(time.Since(previous).Abs(), month)
	due := int64(float64(b.Monthly) * float64(elapsed) / float64(month))
	switch {
	case previous.IsZero():
		due = 1
	case elapsed == month:
		due = max(due, packSize)
	case due < packSize:
		due = 0
	}
	b.Bytes = min(b.Bytes, max(due, b.Least))
	return b
}

// turn is a repository that takes part in a verification.
type turn struct {
	handle string
	*restic.Sampler
}

// Verify reads a sample of the packs of all repositories, and returns the errors by handle. The repositories take
// turns with one pack each, starting with the one that has waited longest, and each continues where it last stopped.
// Only a failure of the whole destination is returned as err.
func (s Set) Verify(ctx context.Context, budget Budget) (failures map[string]error, err error) {
	failures = map[string]error{}
	all, err := s.turns(ctx, failures)
	if err != nil {
		return failures, err
	}
	if len(all) > 0 {
		budget = budget.paced(all[len(all)-1].LastRead())
	}
	end := time.Now().Add(budget.Time)
	for queue := slices.Clone(all); len(queue) > 0 && budget.Bytes > 0 && time.Now().Before(end); queue = queue[1:] {
		next := queue[0]
		read, err := next.Next(ctx)
		budget.Bytes -= read
		switch {
		case err == nil:
			queue = append(queue, next)
		case unavailable(ctx, err):
			return failures, err
		case !errors.Is(err, restic.ErrAllRead):
			failures[next.handle] = err
		}
	}
	for _, t := range all {
		// A destination that rejects the position also rejects the backup, which reports that.
		if err := t.Save(ctx); unavailable(ctx, err) {
			return failures, err
		}
	}
	return failures, nil
}

// turns opens the repositories. It skips those with known damage, because their repair reads every pack.
func (s Set) turns(ctx context.Context, failures map[string]error) (all []turn, err error) {
	files, err := s.Tree.List(ctx, s.dir(), false)
	if err != nil {
		return nil, err
	}
	for _, handle := range handlesIn(files) {
		repository, err := s.OpenExisting(ctx, handle)
		if err != nil && !unavailable(ctx, err) {
			continue // The volume's backup, or else pruning, repairs or reports it.
		}
		var sampler *restic.Sampler
		if err == nil {
			sampler, err = repository.NewSampler(ctx)
		}
		switch {
		case err == nil:
			all = append(all, turn{handle, sampler})
		case unavailable(ctx, err):
			return nil, err
		default:
			failures[handle] = err
		}
	}
	slices.SortStableFunc(all, func(a, b turn) int { return a.LastRead().Compare(b.LastRead()) })
	return all, nil
}

// unavailable reports whether an error would recur with every repository.
func unavailable(ctx context.Context, err error) bool {
	return err != nil && (errors.Is(err, storage.ErrStalled) || ctx.Err() != nil)
}
