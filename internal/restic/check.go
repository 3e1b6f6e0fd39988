package restic

import (
	"cmp"
	"context"

	"github.com/musterhq/muster/internal/process/budget"
)

// Check verifies that every tree and blob of the given snapshots is in a pack of the right size. It reads
// indexes and trees, but no file content. It also fails while the repository has a mark.
func (r *Repository) Check(ctx context.Context, snapshots ...ID) error {
	return r.Reading(ctx, func(ctx context.Context) error {
		if err := r.KnownDamage(ctx); err != nil {
			return err
		}
		memory := budget.Open(ctx)
		defer memory.Close()
		_, _, err := r.reachable(ctx, memory, snapshots)
		return err
	})
}

// Incomplete returns those of the snapshots that are missing, or lack a tree or a blob. It takes no lock.
func (r *Repository) Incomplete(ctx context.Context, snapshots []ID) (incomplete []ID, err error) {
	memory := budget.Open(ctx)
	defer memory.Close()
	rd, err := r.newReader(ctx, memory)
	if err != nil {
		return nil, err
	}
	used := map[blobKey]location{}
	for _, id := range snapshots {
		s, err := r.Snapshot(ctx, id)
		if err == nil {
			err = rd.collect(ctx, s.Tree, used)
		}
		if unreadable(err) {
			incomplete = append(incomplete, id)
			memory.Release(keyCost * int64(len(used)))
			clear(used) // It has trees whose blobs were not all found.
		} else if err != nil {
			return nil, err
		}
	}
	return incomplete, nil
}

// HasContent reports whether a snapshot has a file that is not empty. It takes no lock.
func (r *Repository) HasContent(ctx context.Context, snapshot ID) (bool, error) {
	memory := budget.Open(ctx)
	defer memory.Close()
	_, used, err := r.reachable(ctx, memory, []ID{snapshot})
	for k := range used {
		if k.Type == dataBlob {
			return true, nil
		}
	}
	return false, err
}

// reachable returns the blobs that snapshots need, and fails if any of them is missing.
func (r *Repository) reachable(ctx context.Context, memory *budget.Account, snapshots []ID) (*reader, map[blobKey]location, error) {
	var trees []ID
	for _, id := range snapshots {
		s, err := r.Snapshot(ctx, id)
		if err != nil {
			return nil, nil, err
		}
		trees = append(trees, s.Tree)
	}
	rd, err := r.newReader(ctx, memory)
	if err != nil {
		return nil, nil, err
	}
	used := map[blobKey]location{}
	for _, tree := range trees {
		if err := rd.collect(ctx, tree, used); err != nil {
			return nil, nil, err
		}
	}
	return rd, used, nil
}

// collect adds the blobs of a snapshot's tree to used, and skips the subtrees that are in it.
func (r *reader) collect(ctx context.Context, top ID, used map[blobKey]location) error {
	var pending []location
	use := func(k blobKey) error {
		if _, done := used[k]; done {
			return nil
		}
		l, err := r.index.find(k)
		if err != nil {
			return err
		}
		used[k] = l
		if k.Type == treeBlob {
			pending = append(pending, l)
		}
		return r.memory.Take(keyCost)
	}
	visit := func(n *node) error {
		for _, run := range n.Content {
			if err := use(blobKey{run.id, dataBlob}); err != nil {
				return err
			}
		}
		if n.Type != dirNode {
			return nil
		}
		return use(blobKey{n.Subtree, treeBlob})
	}
	err := use(blobKey{top, treeBlob})
	for excess := int64(0); len(pending) > 0 && err == nil; {
		l := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		excess += max(l.plainSize()-plausibleRatio*int64(l.Length), 0)
		if excess > maxExcessBytes {
			return errExcess
		}
		err = cmp.Or(context.Cause(ctx), r.scan(ctx, l.ID, visit))
	}
	return err
}
