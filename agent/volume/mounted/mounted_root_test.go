//go:build root

package mounted

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestMounted finds what is mounted also where the data directory is behind a link.
func TestMounted(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := errors.Join(os.Symlink(dir, link), os.Mkdir(filepath.Join(dir, "a b"), 0o700), os.Mkdir(filepath.Join(dir, "other"), 0o700)); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", filepath.Join(dir, "a b"), "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(filepath.Join(dir, "a b"), unix.MNT_DETACH) })
	for name, want := range map[string]bool{"a b": true, "other": false, "missing": false} {
		if got, err := At(filepath.Join(link, name)); (got != nil) != want || err != nil {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}
