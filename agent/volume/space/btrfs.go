package space

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/btrfs"
)

// The requests BTRFS_IOC_SYNC and BTRFS_IOC_FS_INFO.
const (
	syncBtrfs     = 0x9408
	describeBtrfs = 0x8400941f
)

// Reclaim makes btrfs start to free the subvolumes that were deleted, if the volumes may need the space.
// Otherwise that takes up to 30 seconds, and a write that finds no space does not wait for it.
func (k *Keeper) Reclaim() {
	disk, err := k.disk()
	if grants, _ := k.grants(); err != nil || disk.Available >= total(grants) {
		return
	}
	if f, err := os.Open(k.cfg.Local.Dir); err == nil {
		defer f.Close()
		_ = unix.IoctlSetInt(int(f.Fd()), syncBtrfs, 0)
	}
}

// diskOf is runtime.DiskOf, but also counts writes that are still in the page cache on btrfs. Its statfs omits
// them, so a pod could fill the disk unnoticed.
func diskOf(dir string) (runtime.Disk, error) {
	var pending int64
	if btrfs.Holds(dir) {
		pending = pendingBytes(dir)
	}
	disk, err := runtime.DiskOf(dir)
	disk.Available = max(0, disk.Available-pending)
	return disk, err
}

// pendingBytes returns 0 if the kernel does not report them.
func pendingBytes(dir string) (sum int64) {
	f, err := os.Open(dir)
	if err != nil {
		return 0
	}
	defer f.Close()
	var info [1024]byte // btrfs_ioctl_fs_info_args
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), describeBtrfs, uintptr(unsafe.Pointer(&info))); errno != 0 {
		return 0
	}
	id := info[16:32]
	counters := fmt.Sprintf("/sys/fs/btrfs/%x-%x-%x-%x-%x/allocation/data/", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
	for _, name := range []string{"bytes_may_use", "bytes_reserved"} {
		text, _ := os.ReadFile(counters + name)
		bytes, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		sum += bytes
	}
	return sum
}
