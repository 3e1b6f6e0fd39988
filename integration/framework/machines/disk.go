package machines

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/integration/framework/harness"
)

// Disk is an ext4 file system on a loop device, which holds all files that one machine writes.
type Disk struct{ dir string }

// BootOnDisk is like BootBare, but the machine has a dedicated block device. The disk has the block size and the
// mount options of a usual installation.
func (s *Site) BootOnDisk(t testing.TB, name, address string) (*Machine, Disk) {
	t.Helper()
	image, dir := filepath.Join(t.TempDir(), "disk.img"), t.TempDir()
	// With lazy initialization, the kernel would write the inode tables during a measurement.
	harness.MustRun(t, "mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0", image, "16G")
	harness.MustRun(t, "mount", "-o", "loop", image, dir)
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return s.bootIn(t, dir, name, address), Disk{dir}
}

// Written flushes the file system, and returns the bytes that its device has written since it was created.
func (d Disk) Written(t testing.TB) int64 {
	t.Helper()
	dir, err := os.Open(d.dir)
	harness.Must(t, err)
	defer dir.Close()
	harness.Must(t, unix.Syncfs(int(dir.Fd())))
	var stat unix.Stat_t
	harness.Must(t, unix.Fstat(int(dir.Fd()), &stat))
	// See Documentation/block/stat.rst in Linux.
	const writtenSectors, sectorSize = 6, 512
	counters := harness.ReadFile(t, fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
	sectors, err := strconv.ParseInt(strings.Fields(counters)[writtenSectors], 10, 64)
	harness.Must(t, err)
	return sectors * sectorSize
}
