//go:build vm

package volume_test

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// withoutResource calls do on a thread that is held to limits, and that ends with the
// goroutine.
func withoutResource(do func() error) error {
	runtime.LockOSThread()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if err := unix.Capget(&header, &data[0]); err != nil {
		return err
	}
	data[0].Effective &^= 1 << unix.CAP_SYS_RESOURCE
	if err := unix.Capset(&header, &data[0]); err != nil {
		return err
	}
	return do()
}
