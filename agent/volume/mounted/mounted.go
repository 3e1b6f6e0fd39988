// Package mounted inspects the file systems that volume drivers mount.
package mounted

import (
	"path/filepath"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/driver"
)

// At returns the mount at a path, or nil. It reads the mount table, because the file system may be unresponsive.
func At(path string) (*mountinfo.Info, error) {
	dir, err := filepath.EvalSymlinks(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	found, err := mountinfo.GetMounts(mountinfo.SingleEntryFilter(filepath.Join(dir, filepath.Base(path))))
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// Usage returns the usage of the whole file system that contains a path.
func Usage(path string) (driver.Usage, error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(path, &fs); err != nil {
		return driver.Usage{}, err
	}
	return driver.Usage{
		Capacity: int64(fs.Blocks) * fs.Bsize, Available: int64(fs.Bavail) * fs.Bsize, Used: int64(fs.Blocks-fs.Bfree) * fs.Bsize,
		Files: int64(fs.Files), FilesFree: int64(fs.Ffree), FilesUsed: int64(fs.Files - fs.Ffree),
	}, nil
}
