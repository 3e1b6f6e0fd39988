package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/internal/linux/diskhealth"
)

// List implements replica.Disk.
func (d Disk) List() ([]string, error) { return d.Local.Volumes() }

// Inspect implements replica.Disk.
func (d Disk) Inspect(v replica.Volume, at replica.Place) (replica.Directory, error) {
	if err := directory.CheckHandle(v.Handle); err != nil {
		return replica.Directory{}, err
	}
	dir := replica.Directory{Path: d.path(v, at)}
	if d.Failure != nil {
		if err := d.Failure(); err != nil { // A system call could hang.
			return dir, fmt.Errorf("%w: %w", replica.ErrDiskFailed, err)
		}
	}
	err := inspect(&dir)
	if errors.Is(err, unix.ENOENT) { // A failed disk can still tell that a name is missing.
		err = directory.Probe(d.Local.Dir)
	}
	var errno unix.Errno
	if !errors.As(err, &errno) {
		return dir, err
	}
	switch {
	case errno == unix.ENOENT || errno == unix.ENOTDIR:
		return replica.Directory{Path: dir.Path}, nil
	case diskhealth.IsFailure(errno):
		return dir, fmt.Errorf("%w: %s: %w", replica.ErrDiskFailed, dir.Path, errno)
	}
	return dir, err
}

func inspect(dir *replica.Directory) error {
	f, err := os.OpenFile(dir.Path, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := directory.Probe(dir.Path); err != nil {
		return err
	}
	names, err := f.Readdirnames(2)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	dir.Exists = true
	dir.Empty = len(names) == 0 || slices.Equal(names, []string{"lost+found"})
	// A new directory often gets the inode number of a deleted one, but never its birth time.
	var stat unix.Statx_t
	err = unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &stat)
	if err == nil && stat.Mask&unix.STATX_BTIME != 0 {
		dir.ID = fmt.Sprintf("%d.%09d", stat.Btime.Sec, stat.Btime.Nsec)
	}
	return nil
}
