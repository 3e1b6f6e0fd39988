package restic

import "context"

// Check verifies that every tree and blob of the given snapshots is in a pack of the right size. It reads
// indexes and trees, but no file content. It also fails while the repository has a mark.
func (r *Repository) Check(ctx context.Context, snapshots ...ID) error {
	return r.Reading(ctx, func(ctx context.Context) error {
		if err := r.KnownDamage(ctx); err != nil {
			return err
		}
		_, _, err := r.reachable(ctx, snapshots)
		return err
	})
}

// HasContent reports whether a snapshot has a file that is not empty. It takes no lock.
func (r *Repository) HasContent(ctx context.Context, snapshot ID) (bool, error) {
	_, used, err := r.reachable(ctx, []ID{snapshot})
	for k := range used {
		if k.Type == dataBlob {
			return true, nil
		}
	}
	return false, err
}

// reachable returns the blobs that snapshots need, and fails if any of them is missing.
func (r *Repository) reachable(ctx context.Context, snapshots []ID) (*reader, map[blobKey]location, error) {
	var trees []ID
	for _, id := range snapshots {
		s, err := r.Snapshot(ctx, id)
		if err != nil {
			return nil, nil, err
		}
		trees = append(trees, s.Tree)
	}
	rd, err := r.newReader(ctx)
	if err != nil {
		return nil, nil, err
	}
	used := map[blobKey]location{}
	for len(trees) > 0 {
		k := blobKey{trees[len(trees)-1], treeBlob}
		trees = trees[:len(trees)-1]
		if _, done := used[k]; done {
			continue
		}
		if ctx.Err() != nil {
			return nil, nil, context.Cause(ctx)
		}
		nodes, err := rd.tree(ctx, k.ID)
		if err != nil {
			return nil, nil, err
		}
		used[k] = rd.index.first[k]
		for _, n := range nodes {
			if n.Type == dirNode {
				trees = append(trees, n.Subtree)
			}
			for _, id := range n.Content {
				k := blobKey{id, dataBlob}
				if used[k], err = rd.index.find(k); err != nil {
					return nil, nil, err
				}
			}
		}
	}
	return rd, used, nil
}
