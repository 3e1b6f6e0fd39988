package directory

import (
	"errors"

	"golang.org/x/sys/unix"
)

// Probe returns an error if the file system of a directory has failed. It writes nothing. After an error, ext4 becomes
// read-only or shuts down, but still lists directories from its caches.
func Probe(dir string) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return err
	}
	if fs.Flags&unix.ST_RDONLY != 0 {
		return unix.EROFS
	}
	if _, err := unix.Getxattr(dir, "user.muster", nil); errors.Is(err, unix.EIO) {
		return err
	}
	return nil
}
