package restic

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/process/budget"
)

// ErrAllRead means that a Sampler has read every pack.
var ErrAllRead = errors.New("every pack has been read")

// cursor is the content of cursorName.
type cursor struct {
	// After is the last pack that was read, and Time is when.
	After ID        `json:"after"`
	Time  time.Time `json:"time"`
}

// Sampler reads a repository's packs in the order of their IDs, and compares them with their checksums. It starts
// after the last pack that an earlier Sampler has read, in any process. It takes no lock, and is not safe for concurrent use.
type Sampler struct {
	repo   *Repository
	cursor cursor
	// pending has the packs that remain. It is nil until the index is loaded.
	pending []sample
	unsaved bool
}

// NewSampler loads the position of the verification. It returns ErrDamaged if the repository has a mark.
func (r *Repository) NewSampler(ctx context.Context) (*Sampler, error) {
	if err := r.KnownDamage(ctx); err != nil {
		return nil, err
	}
	s := &Sampler{repo: r}
	_, err := r.loadNote(ctx, cursorName, &s.cursor)
	return s, err
}

// LastRead returns when a pack of the repository was last verified.
func (s *Sampler) LastRead() time.Time { return s.cursor.Time }

// Next verifies a pack and returns its size. The first call also verifies the index, and the sizes of all packs.
// Next marks the damage that it finds, and returns ErrAllRead once it has read every pack.
func (s *Sampler) Next(ctx context.Context) (bytes int64, err error) {
	if s.pending == nil {
		s.cursor.Time, s.unsaved = time.Now().UTC(), true
		if s.pending, err = s.plan(ctx); err != nil {
			return 0, s.repo.marking(ctx, err)
		}
	}
	if len(s.pending) == 0 {
		return 0, ErrAllRead
	}
	next := s.pending[0]
	s.pending = s.pending[1:]
	// The cursor also passes a pack that fails, which must not keep the others from being read.
	s.cursor.After = next.id
	_, err = s.repo.load(ctx, dataDir, next.id)
	return next.size, s.repo.marking(ctx, err)
}

// sample is a pack to verify.
type sample struct {
	id   ID
	size int64
}

func (s *Sampler) plan(ctx context.Context) ([]sample, error) {
	memory := budget.Open(ctx)
	defer memory.Close()
	x, err := s.repo.loadIndex(ctx, memory)
	if err != nil {
		return nil, err
	}
	if x.damage != nil {
		return nil, x.damage
	}
	var ids []ID
	for _, p := range x.packs {
		ids = append(ids, p.ID)
	}
	slices.SortFunc(ids, ID.compare)
	start := countUpTo(ids, s.cursor.After)
	samples := make([]sample, 0, len(ids))
	for _, id := range slices.Concat(ids[start:], ids[:start]) {
		samples = append(samples, sample{id, x.stored[id]})
	}
	return samples, nil
}

// Save records the position for the next Sampler.
func (s *Sampler) Save(ctx context.Context) error {
	if !s.unsaved {
		return nil
	}
	return s.repo.saveNote(ctx, cursorName, s.cursor)
}
