package process

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Evict removes a binary from the page cache. The kernel maps cached pages in groups whose size depends on how
// the file was last written or read, which changes the RSS of a large program by tens of MiB.
func Evict(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED), file.Close())
}
