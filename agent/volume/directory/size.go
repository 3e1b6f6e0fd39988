package directory

import (
	"context"
	"errors"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/projectquota"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// limit sets a project quota on a directory. If the file system has no project quotas, the error is an
// errors.ErrUnsupported that says why.
func limit(dir string, size int64) error {
	if size <= 0 {
		return nil
	}
	return projectquota.Limit(dir, size)
}

// Enforced returns why sizes are not enforced on this node, or nil if they are.
func (d Driver) Enforced() error { return projectquota.Check(d.Dir) }

// Limited returns why a volume can exceed its size, or nil if it cannot.
func (d Driver) Limited(handle string) error {
	if err := d.Enforced(); err != nil {
		return err
	}
	_, err := projectquota.Usage(d.Path(handle))
	return err
}

// measure reads a directory's usage from its project quota if it has one, and walks its files otherwise.
func measure(ctx context.Context, dir string) (driver.Usage, error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return driver.Usage{}, err
	}
	u := driver.Usage{
		Capacity: int64(fs.Blocks) * fs.Bsize, Available: int64(fs.Bavail) * fs.Bsize,
		Files: int64(fs.Files), FilesFree: int64(fs.Ffree), FilesUsed: int64(fs.Files - fs.Ffree),
	}
	counted, err := projectquota.Usage(dir)
	if err == nil {
		u.Used, u.FilesUsed = counted.Bytes, counted.Files
		if counted.Limit > 0 {
			u.Capacity, u.Available = counted.Limit, min(u.Available, max(0, counted.Limit-counted.Bytes))
		}
		return u, nil
	}
	if !errors.Is(err, errors.ErrUnsupported) {
		return u, err
	}
	size, err := safedir.UsageContext(ctx, dir)
	u.Used, u.FilesUsed = size.Bytes, size.Inodes
	return u, err
}
