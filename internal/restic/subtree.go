package restic

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/process/budget"
)

// ErrNoDirectory means that a path is missing from a snapshot, or is not a directory.
var ErrNoDirectory = errors.New("the snapshot has no such directory")

// directory returns the directory at a clean relative path of a snapshot's tree. It follows no symlinks.
func (r *reader) directory(ctx context.Context, tree ID, path string) (*node, error) {
	top, _, err := r.nodes(ctx, tree)
	if err != nil {
		return nil, err
	}
	if len(top) != 1 || top[0].Name != rootName || top[0].Type != dirNode {
		return nil, damaged("the snapshot does not consist of the directory /%s", rootName)
	}
	dir := top[0]
	if path == "" {
		return dir, nil
	}
	for name := range strings.SplitSeq(path, "/") {
		children, weight, err := r.nodes(ctx, dir.Subtree)
		if err != nil {
			return nil, err
		}
		r.memory.Release(weight)
		at := slices.IndexFunc(children, func(n *node) bool { return string(n.Name) == name && n.Type == dirNode })
		if at < 0 {
			return nil, ErrNoDirectory
		}
		dir = children[at]
	}
	return dir, nil
}

// SubtreeSize returns the total size in bytes of the files below a directory of a snapshot.
func (r *Repository) SubtreeSize(ctx context.Context, snapshot ID, path string) (size int64, err error) {
	err = r.Reading(ctx, func(ctx context.Context) error {
		s, err := r.Snapshot(ctx, snapshot)
		if err != nil {
			return err
		}
		memory := budget.Open(ctx)
		defer memory.Close()
		rd, err := r.newReader(ctx, memory)
		if err != nil {
			return err
		}
		dir, err := rd.directory(ctx, s.Tree, path)
		if err != nil {
			return err
		}
		size, err = rd.fileBytes(ctx, dir.Subtree)
		return err
	})
	return size, err
}

// fileBytes adds up the files of a tree. Every directory stays charged to the memory budget, which also bounds the time.
func (r *reader) fileBytes(ctx context.Context, tree ID) (size int64, err error) {
	dirs := []ID{tree}
	for i := 0; i < len(dirs) && err == nil; i++ {
		err = r.scan(ctx, dirs[i], func(n *node) error {
			if n.Type != dirNode {
				size += n.Size
				return nil
			}
			dirs = append(dirs, n.Subtree)
			return r.memory.Take(keyCost)
		})
	}
	return size, err
}
