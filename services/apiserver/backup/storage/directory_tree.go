package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/linux/durable"
)

const (
	// abandonedAfter is the age at which a temporary file no longer belongs to a running Save.
	abandonedAfter = time.Hour
	// directoryTimeout limits one operation, because a network share may hang.
	directoryTimeout = 5 * time.Minute
)

// directoryTree implements Tree on a directory.
type directoryTree struct {
	*Directory

	creating sync.Mutex // held until a new directory is durable
}

// Tree implements Storage.
func (f *Directory) Tree() (Tree, error) { return &directoryTree{Directory: f}, nil }

// on runs an operation on a path. System calls cannot be cancelled, so it abandons an operation that hangs.
func on[T any](ctx context.Context, root, name string, do func(path string) (T, error)) (zero T, err error) {
	if err := errors.Join(checkName(name), context.Cause(ctx)); err != nil {
		return zero, err
	}
	type result struct {
		value T
		err   error
	}
	done, timeout := make(chan result, 1), time.NewTimer(directoryTimeout)
	defer timeout.Stop()
	go func() {
		value, err := do(filepath.Join(root, filepath.FromSlash(name)))
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	case <-timeout.C:
		return zero, fmt.Errorf("%w: no response from %s in %v", ErrStalled, root, directoryTimeout)
	}
}

// Save implements Tree.
func (t *directoryTree) Save(ctx context.Context, name string, data []byte) error {
	_, err := on(ctx, t.Dir, name, func(path string) (any, error) { return nil, t.save(ctx, path, data) })
	if durable.IsDiskFull(err) {
		return fullError{err}
	}
	return err
}

func (t *directoryTree) save(ctx context.Context, path string, data []byte) error {
	dir := filepath.Dir(path)
	t.creating.Lock()
	err := createDir(dir)
	t.creating.Unlock()
	if err == nil {
		err = t.CheckSpace(int64(len(data)))
	}
	if err != nil {
		return err
	}
	file, err := os.CreateTemp(dir, filepath.Base(path)+".*"+tmpSuffix)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) // already renamed on success
	_, err = file.Write(data)
	err = errors.Join(err, file.Sync())
	dropCache(file)
	if err := errors.Join(err, file.Close(), ctx.Err()); err != nil {
		return err
	}
	if err := durable.RenameNoSync(file.Name(), path); err != nil {
		return err
	}
	return ignoreUnsupportedSync(durable.SyncDir(dir))
}

// Reserve implements Tree.
func (t *directoryTree) Reserve(ctx context.Context, bytes int64) error {
	_, err := on(ctx, t.Dir, "disk", func(string) (any, error) {
		var forPods int64
		if t.Reserved != nil {
			forPods = t.Reserved(t.Dir)
		}
		err := t.CheckSpace(forPods + bytes)
		if err != nil && forPods > 0 {
			err = fmt.Errorf("%w (the node evicts pods below %d MiB)", err, forPods>>20)
		}
		return nil, err
	})
	return err
}

// MountPoint returns the topmost parent of the directory that is on the same file system. The directory need not exist.
func (f *Directory) MountPoint(ctx context.Context) (string, error) {
	return on(ctx, f.Dir, "disk", func(string) (mount string, _ error) {
		var own uint64
		for path := f.Dir; ; path = filepath.Dir(path) {
			if id, err := device(path); err == nil {
				if mount != "" && id != own {
					return mount, nil
				}
				mount, own = path, id
			} else if mount == "" && !errors.Is(err, fs.ErrNotExist) {
				return "", err
			}
			if path == filepath.Dir(path) {
				return mount, nil
			}
		}
	})
}

// SharesDisk reports whether the directory, which need not exist, is on the file system of a path.
func (f *Directory) SharesDisk(ctx context.Context, path string) bool {
	mount, err := f.MountPoint(ctx)
	if err != nil {
		return false
	}
	own, err := on(ctx, f.Dir, "disk", func(string) (uint64, error) { return device(mount) })
	other, unknown := device(path)
	return err == nil && unknown == nil && own == other
}

// createDir durably creates a directory and its parents.
func createDir(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := createDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return ignoreUnsupportedSync(durable.SyncDir(filepath.Dir(dir)))
}

// Load implements Tree.
func (t *directoryTree) Load(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	return on(ctx, t.Dir, name, func(path string) ([]byte, error) {
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() {
			return nil, fmt.Errorf("%s is not a regular file", path)
		}
		length, err := span(name, info.Size(), offset, length)
		if err != nil {
			return nil, err
		}
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		if length == info.Size() { // The file is being verified, and the next read must come from the disk too.
			defer dropCache(file)
		}
		data := make([]byte, length)
		_, err = file.ReadAt(data, offset)
		return data, err
	})
}

// List implements Tree.
func (t *directoryTree) List(ctx context.Context, dir string, recursive bool) ([]File, error) {
	return on(ctx, t.Dir, dir, func(root string) (files []File, err error) {
		err = fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() && name != "." && !recursive {
				return fs.SkipDir
			}
			if err == nil && e.Type().IsRegular() && !strings.HasSuffix(name, tmpSuffix) {
				var info fs.FileInfo
				if info, err = e.Info(); err == nil {
					files = append(files, File{Name: name, Size: info.Size()})
				}
			}
			return ignoreMissing(err)
		})
		return files, err
	})
}

// Remove implements Tree. The removal is durable, because pruning relies on the order of removals.
func (t *directoryTree) Remove(ctx context.Context, name string) error {
	_, err := on(ctx, t.Dir, name, func(path string) (any, error) {
		if err := os.Remove(path); err != nil {
			return nil, ignoreMissing(err)
		}
		return nil, ignoreUnsupportedSync(durable.SyncDir(filepath.Dir(path)))
	})
	return err
}

// Tidy implements Tree.
func (t *directoryTree) Tidy(ctx context.Context, dir string) error {
	_, err := on(ctx, t.Dir, dir, func(root string) (any, error) {
		var dirs []string
		empty := true
		err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
			switch {
			case err != nil:
			case e.IsDir():
				dirs = append(dirs, path)
			case abandoned(e):
				err = os.Remove(path)
			default:
				empty = false
			}
			return ignoreMissing(err)
		})
		if err != nil || !empty {
			return nil, err
		}
		for _, path := range slices.Backward(dirs) {
			_ = os.Remove(path) // It fails unless the directory is empty.
		}
		return nil, nil
	})
	return err
}

func abandoned(e fs.DirEntry) bool {
	if !strings.HasSuffix(e.Name(), tmpSuffix) {
		return false
	}
	info, err := e.Info()
	return err == nil && time.Since(info.ModTime()) > abandonedAfter
}

// Close implements Tree.
func (t *directoryTree) Close() {}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
