package imagefill

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// exposedAttribute marks a directory that a container has been given as its VOLUME, and may be using.
const exposedAttribute = "trusted.muster.exposed"

// FillBelow is Fill for a VOLUME that lies at the relative path below in r.Dir. It creates the directory. If the path
// has a symlink or a file, it does nothing, because only the container can resolve that path.
func (f *Filler) FillBelow(ctx context.Context, r Request, below string) error {
	dir, reached, err := descend(r.Dir, below)
	if errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	if err != nil {
		return err
	}
	defer dir.Close()
	if !reached {
		return nil
	}
	_ = unix.Fsetxattr(int(dir.Fd()), exposedAttribute, nil, 0) // Not every file system supports the attribute.
	return f.use(ctx, pathOf(dir), func(v volume) error { return v.fillIfEmpty(ctx, r) })
}

func exposed(dir *os.File) bool {
	_, err := unix.Fgetxattr(int(dir.Fd()), exposedAttribute, nil)
	return err == nil
}

// descend opens a directory below root, and creates what is missing. At a symlink or a file, it returns the last
// directory that it has reached.
func descend(root, below string) (dir *os.File, reached bool, err error) {
	dir, err = os.OpenFile(root, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, false, err
	}
	for name := range strings.SplitSeq(filepath.Join("/", below), "/") {
		if name == "" {
			continue
		}
		next, err := ensureDir(dir, name)
		if errors.Is(err, unix.ENOTDIR) {
			return dir, false, nil
		}
		_ = dir.Close()
		if err != nil {
			return nil, false, err
		}
		dir = next
	}
	return dir, true, nil
}

func ensureDir(parent *os.File, name string) (*os.File, error) {
	if err := unix.Mkdirat(int(parent.Fd()), name, 0o755); err != nil && !errors.Is(err, unix.EEXIST) {
		return nil, &os.PathError{Op: "mkdir", Path: name, Err: err}
	}
	return openDir(parent, name)
}
