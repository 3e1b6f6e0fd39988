// Package nsfile keeps a namespace alive without a process, by bind-mounting it on a file.
package nsfile

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Pin creates the file and bind-mounts the namespace on it.
func Pin(namespace, file string) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_RDONLY, 0o444)
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := unix.Mount(namespace, file, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("bind namespace %s to %s: %w", namespace, file, err)
	}
	return nil
}

// Pinned reports whether a namespace is mounted on the file. After a reboot, it is a regular file.
func Pinned(file string) bool {
	var st unix.Statfs_t
	return unix.Statfs(file, &st) == nil && st.Type == unix.NSFS_MAGIC
}

// Unpin unmounts and removes the file. It succeeds if the file does not exist.
func Unpin(file string) error {
	for Pinned(file) {
		if err := unix.Unmount(file, unix.MNT_DETACH); err != nil {
			return fmt.Errorf("unmount %s: %w", file, err)
		}
	}
	if err := os.Remove(file); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
