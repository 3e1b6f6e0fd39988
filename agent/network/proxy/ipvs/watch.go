package ipvs

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/internal/process/tick"
)

// pollInterval is how often the virtual servers are counted. IPVS has no notifications.
const pollInterval = 500 * time.Millisecond

// Affected selects the events after which Sync must restore the interface or its addresses.
func (a *Applier) Affected(e watch.Event) bool {
	if e.Kind == watch.AddressDeleted && e.On(device) {
		wanted := a.vips.Load()
		return wanted == nil || (*wanted)[e.Address]
	}
	return e.Kind == watch.LinkChanged && e.Before.Name == device && e.Before.Up
}

// Poll calls lost while there are fewer virtual servers than the last Sync left, as after "ipvsadm -C". It
// returns when ctx ends.
func (a *Applier) Poll(ctx context.Context, lost func()) {
	for tick.Wait(ctx, pollInterval) {
		expected := a.expected.Load()
		if count, err := a.count(); err == nil && count < expected && a.expected.Load() == expected {
			lost()
		}
	}
}

// Empty reports whether the kernel has no virtual servers.
func (a *Applier) Empty() bool {
	count, err := a.count()
	return err == nil && count == 0
}

// expect records the number of virtual servers, which is at least own.
func (a *Applier) expect(own int) {
	count, _ := a.count() // After an error, own is the best guess.
	a.expected.Store(max(count, int64(own)))
}

// count returns the number of virtual servers. Unlike a netlink dump, it takes constant time.
func (a *Applier) count() (int64, error) {
	const getInfo, countOffset = 64 + 1024 + 64 + 1, 8 // IP_VS_SO_GET_INFO, and num_services in its result
	var info [12]byte
	size := uint32(len(info))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, a.socket.Fd(), unix.IPPROTO_IP, getInfo,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return 0, fmt.Errorf("count virtual servers: %w", errno)
	}
	return int64(binary.NativeEndian.Uint32(info[countOffset:])), nil
}
