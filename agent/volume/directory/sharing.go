package directory

import (
	"errors"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/btrfs"
)

// sharing is whether the file system on one device shares blocks.
type sharing struct {
	device uint64
	shares bool
}

// SharesBlocks reports whether copies on the volumes' file system share their blocks. d.Dir must exist. A Driver from
// New tests each file system once, because the test writes to the file system's journal.
func (d Driver) SharesBlocks() bool {
	var stat unix.Stat_t
	remember := d.sharing != nil && unix.Stat(d.Dir, &stat) == nil
	if remember {
		if last := d.sharing.Load(); last != nil && last.device == stat.Dev {
			return last.shares
		}
	}
	shares, certain := d.tryClone()
	if remember && certain {
		d.sharing.Store(&sharing{device: stat.Dev, shares: shares})
	}
	return shares
}

// tryClone clones an empty file. The result is not certain if the disk is full or failing.
func (d Driver) tryClone() (shares, certain bool) {
	var files [2]int
	for i := range files {
		fd, err := unix.Open(d.Dir, unix.O_TMPFILE|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
		if err != nil {
			return btrfs.Holds(d.Dir), false
		}
		defer func() { _ = unix.Close(fd) }()
		files[i] = fd
	}
	err := unix.IoctlFileClone(files[0], files[1])
	return err == nil, err == nil || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EXDEV) || errors.Is(err, unix.EINVAL)
}
