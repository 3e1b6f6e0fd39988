package projectworker

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const nobody = 65534

// confine limits the process to reading its working directory and to connecting to some ports, as far as the kernel and
// the server's privileges allow.
func confine(usesLandlock bool, ports ...uint16) error {
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0) // The parent limits the memory in any case.
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("disable core dumps: %w", err)
	}
	if err := changeRoot(); err != nil {
		return err
	}
	err := dropCapabilities()
	if errors.Is(err, syscall.ENOTSUP) { // A build with cgo, as for the race detector, cannot reach all threads.
		return nil
	}
	if err != nil || !usesLandlock {
		return err
	}
	return restrictWithLandlock(ports)
}

// changeRoot does nothing without the capability, because a system call filter may kill the process for an attempt.
func changeRoot() error {
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return fmt.Errorf("read the capabilities: %w", err)
	}
	if sets[0].Effective&(1<<unix.CAP_SYS_CHROOT) == 0 {
		return nil
	}
	if err := syscall.Chroot("."); err != nil {
		return fmt.Errorf("change the root directory: %w", err)
	}
	// A user namespace may lack these IDs. The process then stays root, without capabilities.
	_ = syscall.Setgroups(nil)
	_ = syscall.Setgid(nobody)
	_ = syscall.Setuid(nobody)
	return nil
}

func dropCapabilities() error {
	_, _, errno := syscall.AllThreadsSyscall6(unix.SYS_PRCTL, unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0, 0)
	if errno != 0 {
		return fmt.Errorf("set no_new_privs: %w", errno)
	}
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var none [2]unix.CapUserData
	_, _, errno = syscall.AllThreadsSyscall(unix.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&none)), 0)
	if errno != 0 {
		return fmt.Errorf("drop the capabilities: %w", errno)
	}
	return nil
}
