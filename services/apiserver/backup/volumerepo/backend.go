package volumerepo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

// backend implements restic.Backend on a directory of a destination.
type backend struct {
	tree   storage.Tree
	prefix string
	margin int64
	admit  func(bytes int64) error
}

// Backend returns the storage of the repository at a path in a destination, for restores.
func Backend(tree storage.Tree, repository string) restic.Backend {
	return backend{tree: tree, prefix: repository + "/"}
}

// Save applies the reserve only to data, so that a repository on a full disk can still be locked and read.
func (b backend) Save(ctx context.Context, name string, data []byte) error {
	if strings.HasPrefix(name, "data/") {
		if err := b.tree.Reserve(ctx, int64(len(data))+b.margin); err != nil {
			return err
		}
		if b.admit != nil {
			if err := b.admit(int64(len(data))); err != nil {
				return err
			}
		}
	}
	return b.tree.Save(ctx, b.prefix+name, data)
}

func (b backend) Load(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := b.tree.Load(ctx, b.prefix+name, offset, length)
	// A bad sector gives EIO, and a file system's own checksum EBADMSG.
	if strings.HasPrefix(name, "data/") && (errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG)) {
		return nil, fmt.Errorf("%w: %s cannot be read: %w", restic.ErrDamaged, name, err)
	}
	return data, err
}

func (b backend) List(ctx context.Context, dir string) ([]restic.File, error) {
	found, err := b.tree.List(ctx, b.prefix+dir, true)
	files := make([]restic.File, len(found))
	for i, f := range found {
		files[i] = restic.File{Name: dir + "/" + f.Name, Size: f.Size}
	}
	return files, err
}

func (b backend) Remove(ctx context.Context, name string) error {
	return b.tree.Remove(ctx, b.prefix+name)
}
