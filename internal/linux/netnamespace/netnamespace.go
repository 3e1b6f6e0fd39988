// Package netnamespace runs code in another network namespace.
package netnamespace

import (
	"fmt"
	"os"
	"runtime"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// Do calls f on a thread in the network namespace at path. Sockets that f opens stay in that namespace.
func Do(path string, f func() error) error {
	target, err := os.Open(path)
	if err != nil {
		return err
	}
	defer target.Close()
	return onThread(func() (reusable bool, err error) {
		home, err := netns.Get()
		if err != nil {
			return true, fmt.Errorf("open the process's network namespace: %w", err)
		}
		defer func() { _ = home.Close() }()
		if err := netns.Set(netns.NsHandle(target.Fd())); err != nil {
			return true, fmt.Errorf("enter the network namespace: %w", err)
		}
		err = f()
		return netns.Set(home) == nil, err
	})
}

// onThread calls f on a locked thread, which exits afterwards unless it is reusable. It avoids the main thread,
// whose network namespace the whole process sees in /proc/net.
func onThread(f func() (reusable bool, err error)) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		reusable, err := true, error(nil)
		if unix.Gettid() == unix.Getpid() {
			err = onThread(f)
		} else {
			reusable, err = f()
		}
		if reusable {
			runtime.UnlockOSThread()
		}
		done <- err
	}()
	return <-done
}
