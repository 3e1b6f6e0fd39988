package safedir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// The mode bits that SetGroup adds to directories and files, as Kubernetes does for fsGroup.
const (
	groupDir  = 0o770 | unix.S_ISGID
	groupFile = 0o660
)

// ErrUnchanged means that SetGroup has visited every file, but could not change the group or mode of some. NFS
// exports with root_squash, read-only mounts and many FUSE file systems reject such changes.
var ErrUnchanged = errors.New("the file system rejected a change of group or mode")

// InGroup reports whether SetGroup has been applied to a directory. It checks only the directory itself.
func InGroup(path string, group int) (bool, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return false, &os.PathError{Op: "stat", Path: path, Err: err}
	}
	return int(st.Gid) == group && st.Mode&groupDir == groupDir, nil
}

// SetGroup recursively changes a directory's group and grants that group read and write access, which new
// files inherit. The directory itself is changed last, so that InGroup is true only after completion.
func SetGroup(path string, group int) error {
	dir, err := openDir(unix.AT_FDCWD, path)
	if err != nil {
		return err
	}
	defer dir.Close()
	c := &groupChange{group: group}
	if err := c.directory(dir, 0); err != nil {
		return err
	}
	if c.rejected != nil {
		return fmt.Errorf("%w: %w", ErrUnchanged, c.rejected)
	}
	return nil
}

// groupChange is one call of SetGroup.
type groupChange struct {
	group    int
	rejected error // the first change that failed
}

func (c *groupChange) directory(d *directory, depth int) error {
	if depth > maxNesting {
		return errNesting
	}
	for {
		names, err := d.Readdirnames(walkBatch)
		if errors.Is(err, io.EOF) {
			return c.file(d.fd(), groupDir)
		}
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := c.entry(d, name, depth); err != nil && !errors.Is(err, os.ErrNotExist) {
				return fmt.Errorf("change group of %s to %d: %w", name, c.group, err)
			}
		}
	}
}

func (c *groupChange) entry(d *directory, name string, depth int) error {
	fd, err := unix.Openat(d.fd(), name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		return c.file(fd, groupFile)
	}
	sub, err := openDir(fd, ".")
	if err != nil {
		return err
	}
	defer sub.Close()
	if sub.mount != d.mount {
		return nil
	}
	return c.directory(sub, depth+1)
}

// file skips unnecessary changes, since most files of a reused volume are already correct.
func (c *groupChange) file(fd int, mode uint32) error {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	if int(st.Gid) != c.group {
		c.rejected = cmp.Or(c.rejected, unix.Fchownat(fd, "", -1, c.group, unix.AT_EMPTY_PATH))
	}
	// A symlink has no mode.
	if st.Mode&unix.S_IFMT == unix.S_IFLNK || (st.Mode&mode == mode && int(st.Gid) == c.group) {
		return nil
	}
	c.rejected = cmp.Or(c.rejected, unix.Fchmodat(unix.AT_FDCWD, fmt.Sprintf("/proc/self/fd/%d", fd), st.Mode&0o7777|mode, 0))
	return nil
}
