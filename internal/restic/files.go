package restic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/musterhq/muster/internal/process/budget"
)

// Files reads single files of a snapshot. One goroutine uses it at a time.
type Files struct {
	reader *reader
	tree   ID
	// listed has the nodes of the directories that were read, by path and name.
	listed map[string]map[string]*node
}

// ReadFiles calls use with the files of a snapshot, which can be read until use returns.
func (r *Repository) ReadFiles(ctx context.Context, snapshot ID, use func(context.Context, *Files) error) error {
	return r.Reading(ctx, func(ctx context.Context) error {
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
		return use(ctx, &Files{reader: rd, tree: s.Tree, listed: map[string]map[string]*node{}})
	})
}

// Copy writes the regular file at a clean relative path. It returns fs.ErrNotExist if the snapshot has no such file.
func (f *Files) Copy(ctx context.Context, to io.Writer, file string) error {
	dir, name := path.Split(file)
	nodes, err := f.list(ctx, strings.TrimSuffix(dir, "/"))
	if err != nil && !errors.Is(err, ErrNoPath) {
		return err
	}
	n := nodes[name]
	if n == nil || n.Type != fileNode {
		return fmt.Errorf("read %s from the snapshot: %w", file, fs.ErrNotExist)
	}
	for _, r := range n.Content {
		_, plain, err := f.reader.intact(ctx, blobKey{r.id, dataBlob})
		for i := int64(0); i < r.count && err == nil; i++ {
			_, err = to.Write(plain)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *Files) list(ctx context.Context, dir string) (map[string]*node, error) {
	if nodes, ok := f.listed[dir]; ok {
		return nodes, nil
	}
	top, err := f.reader.lookup(ctx, f.tree, dir)
	if err != nil {
		return nil, err
	}
	if top.Type != dirNode {
		return nil, ErrNoPath
	}
	children, _, err := f.reader.nodes(ctx, top.Subtree)
	if err != nil {
		return nil, err
	}
	nodes := map[string]*node{}
	for _, n := range children {
		nodes[string(n.Name)] = n
	}
	f.listed[dir] = nodes
	return nodes, nil
}
