package space

import (
	"math"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The request and the flags of linux/fiemap.h.
const (
	mapExtents   = 0xc020660b
	lastExtent   = 0x1
	sharedExtent = 0x2000
)

// extentMap is struct fiemap.
type extentMap struct {
	start, length       uint64
	_, mapped, count, _ uint32
	extents             [64]struct {
		offset, _, length uint64
		_                 [2]uint64
		flags             uint32
		_                 [3]uint32
	}
}

// sharedBytes returns how much of a file is in blocks that another file also refers to.
func sharedBytes(f *os.File) (sum int64) {
	var m extentMap
	for {
		m.length, m.count = math.MaxUint64-m.start, uint32(len(m.extents))
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), mapExtents, uintptr(unsafe.Pointer(&m)))
		if errno != 0 || m.mapped == 0 {
			return sum
		}
		for _, x := range m.extents[:m.mapped] {
			if x.flags&sharedExtent != 0 {
				sum += int64(x.length)
			}
			if x.flags&lastExtent != 0 {
				return sum
			}
			m.start = x.offset + x.length
		}
	}
}
