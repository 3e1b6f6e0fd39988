package cni

import (
	"os"
	"path/filepath"

	"github.com/musterhq/muster/internal/linux/nsfile"
)

// pin bind-mounts a network namespace on another file, which keeps it alive until it is unpinned.
func pin(namespace, file string) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	if err := nsfile.Unpin(file); err != nil {
		return err
	}
	return nsfile.Pin(namespace, file)
}

// isSame reports whether both files are the same namespace.
func isSame(pin, namespace string) bool {
	a, errA := os.Stat(pin)
	b, errB := os.Stat(namespace)
	return errA == nil && errB == nil && os.SameFile(a, b)
}
