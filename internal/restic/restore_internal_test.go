package restic

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/musterhq/muster/internal/process/budget"
)

// syncMap is a minimal Backend. This package's internal tests cannot import restictest.
type syncMap struct {
	Backend
	files sync.Map
}

func (m *syncMap) Save(_ context.Context, name string, data []byte) error {
	m.files.Store(name, string(data))
	return nil
}

func (m *syncMap) Load(_ context.Context, name string, offset, length int64) ([]byte, error) {
	data, ok := m.files.Load(name)
	if !ok {
		return nil, fs.ErrNotExist
	}
	if length == 0 {
		return []byte(data.(string)), nil
	}
	return []byte(data.(string)[offset : offset+length]), nil
}

func (m *syncMap) List(_ context.Context, dir string) (files []File, _ error) {
	for name, data := range m.files.Range {
		if strings.HasPrefix(name.(string), dir) {
			files = append(files, File{name.(string), int64(len(data.(string)))})
		}
	}
	return files, nil
}

func TestRestoreRejectsInvalidTrees(t *testing.T) {
	link := node{Name: "a", Type: "symlink", Mode: fs.ModeSymlink, LinkTarget: ".."}
	for name, nodes := range map[string][]node{
		"parent":        {{Name: "../outside", Type: fileNode}},
		"slash":         {link, {Name: "a/outside", Type: fileNode}},
		"repeated name": {link, {Name: "a", Type: fileNode}},
		"wrong mode":    {{Name: "a", Type: fileNode, Mode: fs.ModeDir}},
		"wrong size":    {{Name: "a", Type: fileNode, Size: 1}},
		"missing blob":  {{Name: "a", Type: fileNode, Size: 1, Content: content{{ID{1}, 1}}}},
	} {
		repo, err := Init(t.Context(), new(syncMap), "password")
		if err != nil {
			t.Fatal(err)
		}
		var top ID
		_, err = repo.write(t.Context(), budget.Open(budget.WithPool(t.Context(), 1<<30)), new(index), func(ctx context.Context, w *writer) (err error) {
			inner, outer := listing{writer: w}, listing{writer: w}
			for _, n := range nodes {
				if err := inner.add(&n); err != nil {
					return err
				}
			}
			id, _ := inner.save(ctx)
			if err := outer.add(&node{Name: rootName, Type: dirNode, Mode: fs.ModeDir | 0o755, Subtree: id}); err != nil {
				return err
			}
			top, err = outer.save(ctx)
			return err
		})
		dir := filepath.Join(t.TempDir(), "volume")
		if err := errors.Join(err, os.Mkdir(dir, 0o755)); err != nil {
			t.Fatal(err)
		}
		err = repo.RestoreTree(t.Context(), top, dir, func(Progress) {})
		if beside, _ := os.ReadDir(filepath.Dir(dir)); !errors.Is(err, ErrDamaged) || len(beside) != 1 {
			t.Errorf("%s: RestoreTree = %v, and created %v", name, err, beside)
		}
	}
}
