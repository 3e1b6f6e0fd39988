package diskhealth

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"unsafe"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

const (
	errCorrupt = unix.EUCLEAN
	// testFile has one block. It is never kept open, because that would prevent an unmount.
	testFile  = ".muster-disk-test"
	blockSize = 4096
	zfsMagic  = 0x2fc12fc1
)

// Host tests this machine's disks. The zero value is ready for use.
type Host struct {
	// disks has the Disk of each st_dev.
	disks sync.Map
}

// Test implements Tester.
func (h *Host) Test(dir string, depth Depth) (Disk, error) {
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return Disk{}, err
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return Disk{}, err
	}
	disk := h.identify(dir, stat.Dev, &fs)
	switch {
	case fs.Flags&unix.ST_RDONLY != 0:
		return disk, unix.EROFS
	case depth == Look:
		return disk, nil
	}
	return disk, testBlock(filepath.Join(dir, testFile), depth)
}

// testBlock uses the test file. Recent kernels do not flag an aborted ext4 as read-only, but reject the open.
func testBlock(path string, depth Depth) error {
	const flags = unix.O_RDWR | unix.O_CREAT | unix.O_NOFOLLOW | unix.O_NOATIME | unix.O_CLOEXEC
	fd, err := unix.Open(path, flags|unix.O_DIRECT, 0o600)
	if errors.Is(err, unix.EINVAL) { // The file system has no direct I/O.
		fd, err = unix.Open(path, flags, 0o600)
	}
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	block := alignedBlock()
	if depth == Write {
		_, _ = rand.Read(block) // Zeros could become a hole, which is read without the disk.
		if _, err := unix.Pwrite(fd, block, 0); err != nil {
			return err
		}
		if err := unix.Fdatasync(fd); err != nil {
			return err
		}
	}
	// This blocks while the file system is frozen.
	if _, err := unix.Pwrite(fd, nil, 0); err != nil {
		return err
	}
	_, err = unix.Pread(fd, block, 0)
	return err
}

// alignedBlock returns a buffer for direct I/O.
func alignedBlock() []byte {
	buffer := make([]byte, 2*blockSize)
	skip := -uintptr(unsafe.Pointer(&buffer[0])) % blockSize //nolint:gosec // Only the address is read.
	return buffer[skip : skip+blockSize]
}

// identify finds the block device of a directory. btrfs reports another number for each subvolume.
func (h *Host) identify(dir string, dev uint64, fs *unix.Statfs_t) Disk {
	if known, ok := h.disks.Load(dev); ok {
		return known.(Disk)
	}
	magic := uint32(fs.Type)
	disk := Disk{ID: dev, CopyOnWrite: magic == unix.BTRFS_SUPER_MAGIC || magic == zfsMagic}
	if source := mountSource(dir); strings.HasPrefix(source, "/dev/") {
		disk.Name = source
		var stat unix.Stat_t
		if unix.Major(dev) == 0 && unix.Stat(source, &stat) == nil && stat.Rdev != 0 {
			disk.ID = stat.Rdev
		}
	}
	h.disks.Store(dev, disk)
	return disk
}

// mountSource returns the source of the mount that holds a directory, or "".
func mountSource(dir string) (source string) {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return ""
	}
	mounts, _ := mountinfo.GetMounts(nil) // The name is optional.
	longest := 0
	for _, m := range mounts {
		holds := m.Mountpoint == "/" || strings.HasPrefix(dir+"/", m.Mountpoint+"/")
		if holds && len(m.Mountpoint) >= longest {
			longest = len(m.Mountpoint)
			source = m.Source
		}
	}
	return source
}

// Activity implements Tester. The kernel documents the fields in block/stat.rst.
func (*Host) Activity(disk Disk) (a Activity) {
	scan := func(file string, fields ...any) {
		content, _ := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/%s", unix.Major(disk.ID), unix.Minor(disk.ID), file))
		_, _ = fmt.Sscan(string(content), fields...)
	}
	var skip, pending uint64
	scan("stat", &a.Reads, &skip, &skip, &skip, &a.Writes, &skip, &skip, &skip, &pending)
	if pending > 0 {
		scan("inflight", &a.PendingReads, &a.PendingWrites)
	}
	return a
}

// Clean implements Tester.
func (*Host) Clean(dir string) { _ = unix.Unlink(filepath.Join(dir, testFile)) }
