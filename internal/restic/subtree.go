package restic

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/process/budget"
)

// ErrNoPath means that a snapshot has neither a directory nor a regular file at a path.
var ErrNoPath = errors.New("the snapshot has no such directory or file")

// lookup returns the directory or regular file at a clean relative path of a snapshot's tree. It follows no symlinks.
func (r *reader) lookup(ctx context.Context, tree ID, path string) (*node, error) {
	top, _, err := r.nodes(ctx, tree)
	if err != nil {
		return nil, err
	}
	if len(top) != 1 || top[0].Name != rootName || top[0].Type != dirNode {
		return nil, damaged("the snapshot does not consist of the directory /%s", rootName)
	}
	found := top[0]
	if path == "" {
		return found, nil
	}
	for name := range strings.SplitSeq(path, "/") {
		if found.Type != dirNode {
			return nil, ErrNoPath
		}
		children, weight, err := r.nodes(ctx, found.Subtree)
		if err != nil {
			return nil, err
		}
		r.memory.Release(weight)
		at := slices.IndexFunc(children, func(n *node) bool { return string(n.Name) == name && (n.Type == dirNode || n.Type == fileNode) })
		if at < 0 {
			return nil, ErrNoPath
		}
		found = children[at]
	}
	return found, nil
}

// SubtreeSize returns the total size in bytes of the files at or below a path of a snapshot.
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
		top, err := rd.lookup(ctx, s.Tree, path)
		if err != nil {
			return err
		}
		if top.Type == fileNode {
			size = top.Size
			return nil
		}
		size, err = rd.fileBytes(ctx, top.Subtree)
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
