package restic

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/musterhq/muster/internal/process/budget"
)

// packsPerCheckpoint is how many packs a repair reads before it records its progress.
const packsPerCheckpoint = 1024

// Repair makes the index list exactly the blobs that can be read, so that the next backup stores the others again.
// It indexes packs that no index lists. If the repository has a mark, Repair reads every pack, because damage is rarely
// confined to the file in which it was found. It removes no pack, and continues where an earlier Repair was interrupted.
func (r *Repository) Repair(ctx context.Context) error {
	return r.Shared(ctx, func(ctx context.Context) error { return r.reindex(ctx, nil) })
}

// repairMarked repairs the repository if it has a mark, and then removes the mark.
func (r *Repository) repairMarked(ctx context.Context) error {
	var m mark
	if marked, err := r.loadNote(ctx, markName, &m); !marked || err != nil {
		return err
	}
	stored, err := r.list(ctx, dataDir)
	if err != nil {
		return err
	}
	ids := slices.SortedFunc(maps.Keys(stored), ID.compare)
	for batch := range slices.Chunk(ids[countUpTo(ids, m.After):], packsPerCheckpoint) {
		if err := r.repairPacks(ctx, batch); err != nil {
			return err
		}
		m.After = batch[len(batch)-1]
		if err := r.saveNote(ctx, markName, m); err != nil {
			return err
		}
	}
	if err := r.reindex(ctx, nil); err != nil {
		return err
	}
	return r.backend.Remove(ctx, markName)
}

// readopt indexes the packs that are intact again, if err reports data that is in no index. The next attempt then finds
// a pack that was put back, or that a repair could not read. A deleted volume has no backup that would do this.
func (r *Repository) readopt(ctx context.Context, err error) {
	if damage, ok := errors.AsType[*DamageError](err); ok && damage.NotIndexed {
		_ = r.reindex(ctx, nil) // The caller reports err.
	}
}

// countUpTo returns how many of the sorted IDs are not greater than last.
func countUpTo(sorted []ID, last ID) int {
	n, found := slices.BinarySearchFunc(sorted, last, ID.compare)
	if found {
		n++
	}
	return n
}

func (r *Repository) repairPacks(ctx context.Context, ids []ID) error {
	altered := map[ID]bool{}
	for _, id := range ids {
		if _, err := r.load(ctx, dataDir, id); unreadable(err) {
			altered[id] = true
		} else if err != nil {
			return err
		}
	}
	if len(altered) == 0 {
		return nil
	}
	return r.reindex(ctx, altered)
}

// unreadable reports whether an error concerns a file, and not the access to the storage.
func unreadable(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, fs.ErrNotExist) }

// reindex replaces the index with one that has only intact packs. It reads the altered packs and those that the index
// lacks or omits, and copies their intact blobs to new packs.
func (r *Repository) reindex(ctx context.Context, altered map[ID]bool) error {
	memory := budget.Open(ctx)
	defer memory.Close()
	rd, err := r.newReader(ctx, memory)
	if err != nil {
		return err
	}
	old := rd.index
	listed := map[ID][]blob{}
	for _, p := range old.omitted {
		listed[p.ID] = p.Blobs
	}
	sound := newIndex(old.stored)
	for _, p := range old.packs {
		if altered[p.ID] {
			listed[p.ID] = p.Blobs
		} else {
			if err := memory.Take(keyCost * int64(len(p.Blobs))); err != nil {
				return err
			}
			sound.add(p)
		}
	}
	var adopted []*pack
	_, err = r.write(ctx, memory, sound, func(ctx context.Context, w *writer) error {
		for _, id := range packsExcept(old.stored, sound.packs) {
			intact, err := salvage(ctx, rd, w, &pack{ID: id, Blobs: listed[id]})
			if err != nil {
				return err
			}
			if intact != nil {
				adopted = append(adopted, intact)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if old.damage == nil && len(sound.packs) == len(old.packs) {
		return r.saveIndex(ctx, adopted)
	}
	if err := r.saveIndex(ctx, append(adopted, sound.packs...)); err != nil {
		return err
	}
	return r.removeAll(ctx, indexDir, slices.Collect(maps.Keys(old.files)))
}

// salvage reads a pack, and returns its description if the file is intact. Otherwise it passes the intact blobs to w.
// p has the blobs that an index lists, if any.
func salvage(ctx context.Context, rd *reader, w *writer, p *pack) (intact *pack, err error) {
	name := FileName(dataDir, p.ID)
	file, err := rd.repo.backend.Load(ctx, name, 0, 0)
	if unreadable(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("load %s: %w", name, err)
	}
	if blobs := parseHeader(file, rd.repo.key); blobs != nil {
		p.Blobs = blobs
		if sha256.Sum256(file) == p.ID && p.fits(int64(len(file))) {
			return p, rd.memory.Take(blobCost * int64(len(blobs)))
		}
	}
	for _, b := range p.Blobs {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if !b.fits(int64(len(file))) {
			continue
		}
		plain, err := rd.decode(location{p, &b}, bytes.Clone(file[b.Offset:b.end()]))
		if err != nil {
			continue
		}
		if err := send(ctx, w.jobs, b.job(plain)); err != nil {
			return nil, err
		}
	}
	return nil, nil
}
