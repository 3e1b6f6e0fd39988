package dev

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/osthread"
)

// inNewNamespace creates a named network namespace and runs f on a thread inside it. f receives the caller's
// namespace.
func inNewNamespace(name string, f func(outside netns.NsHandle) error) error {
	return osthread.Run(func() error {
		outside, err := netns.Get()
		if err != nil {
			return err
		}
		defer outside.Close()
		if err := shareNamespaces(); err != nil {
			return err
		}
		inside, err := netns.NewNamed(name)
		if err != nil {
			return fmt.Errorf("create network namespace %s: %w", name, err)
		}
		defer inside.Close()
		return f(outside)
	})
}

// shareNamespaces makes netnsDir a shared mount, as iproute2 does. Otherwise the first `ip netns` on this
// machine would do so, and make the existing mounts below it unreachable.
func shareNamespaces() error {
	if err := os.MkdirAll(netnsDir, 0o755); err != nil {
		return fmt.Errorf("create %s: %w", netnsDir, err)
	}
	err := unix.Mount("", netnsDir, "none", unix.MS_SHARED|unix.MS_REC, "")
	if errors.Is(err, unix.EINVAL) { // no mount yet
		if err = unix.Mount(netnsDir, netnsDir, "none", unix.MS_BIND|unix.MS_REC, ""); err == nil {
			err = unix.Mount("", netnsDir, "none", unix.MS_SHARED|unix.MS_REC, "")
		}
	}
	if err != nil {
		return fmt.Errorf("share %s: %w", netnsDir, err)
	}
	return nil
}

// unshareNamespaces undoes shareNamespaces once no named namespace is left on the machine.
func unshareNamespaces() {
	if entries, err := os.ReadDir(netnsDir); err == nil && len(entries) == 0 {
		_ = unix.Unmount(netnsDir, 0) // still in use, or never mounted
	}
}

func removeNamespace(name string) error {
	err := netns.DeleteNamed(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOENT) {
		// A crash between unmount and unlink leaves a plain file.
		if errors.Is(err, unix.EINVAL) {
			return os.Remove(filepath.Join(netnsDir, name))
		}
		return fmt.Errorf("remove network namespace %s: %w", name, err)
	}
	return nil
}
