package restic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/musterhq/muster/internal/process/budget"
)

const (
	// minUsedPercent is the share of needed bytes below which a pack is rewritten.
	minUsedPercent = 80
	// mergeFrom is the number of small packs or surplus index files from which they are merged.
	mergeFrom = 16
)

// Prune removes the given snapshots, and then the data that no snapshot needs. It takes an exclusive lock. If a
// remaining snapshot is incomplete, Prune removes no data and returns ErrDamaged. It marks the damage that it finds.
//
// expected are snapshots that the caller knows of. A storage's listing may lag behind its writes, and Prune then removes no data either.
func (r *Repository) Prune(ctx context.Context, forget []ID, expected ...ID) error {
	err := r.locked(ctx, pruning, func(ctx context.Context) error {
		if err := r.removeAll(ctx, snapshotsDir, forget); err != nil {
			return err
		}
		snapshots, err := r.list(ctx, snapshotsDir)
		if err != nil {
			return err
		}
		if err := r.checkListed(ctx, snapshots, expected); err != nil {
			return err
		}
		memory := budget.Open(ctx)
		defer memory.Close()
		rd, used, err := r.reachable(ctx, memory, slices.Collect(maps.Keys(snapshots)))
		if err != nil {
			return err
		}
		// Before a copy of a blob is removed, the copy that stays is verified.
		for k := range rd.index.others {
			if _, ok := used[k]; ok {
				if used[k], _, err = rd.intact(ctx, k); err != nil {
					return err
				}
			}
		}
		return r.sweep(ctx, rd, used)
	})
	return r.marking(ctx, err)
}

// checkListed fails if an expected snapshot exists, but is not in a listing.
func (r *Repository) checkListed(ctx context.Context, listed map[ID]int64, expected []ID) error {
	for _, id := range expected {
		if _, isListed := listed[id]; isListed {
			continue
		}
		_, err := r.Snapshot(ctx, id)
		if !errors.Is(err, fs.ErrNotExist) {
			return cmp.Or(err, fmt.Errorf("the destination has the snapshot %.8s, but does not list it", id))
		}
	}
	return nil
}

// RemoveSnapshots removes snapshots, and leaves their data to a later Prune.
func (r *Repository) RemoveSnapshots(ctx context.Context, forget []ID) error {
	return r.locked(ctx, pruning, func(ctx context.Context) error { return r.removeAll(ctx, snapshotsDir, forget) })
}

// planPrune returns the packs to keep, and the packs whose used blobs move to new packs.
func planPrune(packs []*pack, used map[blobKey]location) (keep, rewrite []*pack) {
	needed := map[*pack]int64{}
	for _, l := range used {
		needed[l.pack] += int64(l.Length)
	}
	var small []*pack
	for _, p := range packs {
		var total int64
		for _, b := range p.Blobs {
			total += int64(b.Length)
		}
		switch {
		case needed[p] == 0:
		case needed[p]*100 < total*minUsedPercent:
			rewrite = append(rewrite, p)
		case total < int64(packSize(p.Blobs[0].Type)/4) && len(p.Blobs) < blobsPerPack:
			small = append(small, p)
		default:
			keep = append(keep, p)
		}
	}
	if len(small) >= mergeFrom {
		return keep, append(rewrite, small...)
	}
	return append(keep, small...), rewrite
}

// sweep writes new packs and indexes, and then removes the old indexes and finally the old packs, so that it can be
// interrupted at any point.
func (r *Repository) sweep(ctx context.Context, rd *reader, used map[blobKey]location) error {
	x := rd.index
	// These packs need no new index, so they can be removed from a full destination.
	if x.damage == nil {
		if err := r.removeAll(ctx, dataDir, packsExcept(x.stored, x.packs)); err != nil {
			return err
		}
	}
	keep, rewrite := planPrune(x.packs, used)
	if len(keep) == len(x.packs) && x.damage == nil && len(x.files) < mergeFrom+len(x.first)/blobsPerIndex {
		return nil
	}
	repackErr := r.repack(ctx, rd, rewrite, used)
	if repackErr != nil { // Unused packs can still be removed.
		keep, repackErr = append(keep, rewrite...), fmt.Errorf("repack: %w", repackErr)
	}
	err := r.saveIndex(ctx, keep)
	if err == nil {
		err = r.removeAll(ctx, indexDir, slices.Collect(maps.Keys(x.files)))
	}
	if err == nil {
		err = r.removeAll(ctx, dataDir, packsExcept(x.stored, keep))
	}
	return errors.Join(repackErr, err)
}

func packsExcept(stored map[ID]int64, keep []*pack) []ID {
	stored = maps.Clone(stored)
	for _, p := range keep {
		delete(stored, p.ID)
	}
	return slices.Collect(maps.Keys(stored))
}

func (r *Repository) repack(ctx context.Context, rd *reader, packs []*pack, used map[blobKey]location) error {
	_, err := r.write(ctx, rd.memory, new(index), func(ctx context.Context, w *writer) error {
		for _, p := range packs {
			var batch []location
			var size int64
			for i := range p.Blobs {
				if l := used[p.Blobs[i].blobKey]; l.blob == &p.Blobs[i] {
					batch, size = append(batch, l), size+l.plainSize()
				}
				if size < batchBytes && i < len(p.Blobs)-1 {
					continue
				}
				plain, err := rd.loadAll(ctx, batch)
				if err != nil {
					return err
				}
				for _, l := range batch {
					if err := send(ctx, w.jobs, l.job(plain[l.blobKey])); err != nil {
						return err
					}
				}
				batch, size = nil, 0
			}
		}
		return nil
	})
	return err
}

func (r *Repository) removeAll(ctx context.Context, dir string, ids []ID) error {
	for _, id := range ids {
		if ctx.Err() != nil { // The lock may be lost.
			return context.Cause(ctx)
		}
		if err := r.remove(ctx, dir, id); err != nil {
			return err
		}
	}
	return nil
}
