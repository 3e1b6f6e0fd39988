package dev

import (
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// checkNoLeftovers prevents two clusters with the same name in different directories.
func checkNoLeftovers(name, dir string) error {
	entries, err := filepath.Glob(filepath.Join(netnsDir, netnsPrefix(name)+"*"))
	if err != nil {
		return err
	}
	if len(entries) > 0 {
		return fmt.Errorf("a cluster named %s has leftover resources, but is not in %s: `muster dev down --name %s` removes them, or choose another --name", name, dir, name)
	}
	return nil
}

// checkEmpty keeps a cluster's files separate from other files.
func checkEmpty(dir string) error {
	entries, err := entriesOf(dir)
	if err == nil && len(entries) > 0 {
		return fmt.Errorf("%s is not empty: choose another --data-dir", dir)
	}
	return err
}

// minimumSpace is the free space that a new cluster needs. Servers restrict writes below 96 MiB.
const minimumSpace = 200 << 20

// checkDiskSpace fails early on a problem that would otherwise appear only in the logs.
func checkDiskSpace(dir string) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return err
	}
	return checkFreeBytes(dir, disk.Bavail*uint64(disk.Bsize))
}

func checkFreeBytes(dir string, left uint64) error {
	if left < minimumSpace {
		return fmt.Errorf("the disk of %s has %d MiB free, and a cluster needs %d: free space there, or choose another --data-dir", dir, left>>20, minimumSpace>>20)
	}
	return nil
}
