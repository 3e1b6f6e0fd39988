package unpack_test

import (
	"compress/gzip"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/agent/logs/writer/unpack"
)

var quiet = slog.New(slog.DiscardHandler)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newDir returns a missing directory in a private one, whatever the umask is.
func newDir(t *testing.T) string {
	parent := t.TempDir()
	must(t, os.Chmod(parent, 0o700))
	return filepath.Join(parent, "writer")
}

func gzipped(t *testing.T, content string) string {
	var out strings.Builder
	w := gzip.NewWriter(&out)
	_, err := io.WriteString(w, content)
	must(t, errors.Join(err, w.Close()))
	return out.String()
}

func check(t *testing.T, b *unpack.Binary, want string) os.FileInfo {
	t.Helper()
	content, err := os.ReadFile(b.Path())
	must(t, err)
	info, err := os.Lstat(b.Path())
	must(t, err)
	if string(content) != want || info.Mode() != 0o700 {
		t.Fatalf("got %q with mode %v, want %q", content, info.Mode(), want)
	}
	return info
}

func TestOnlyAnotherVersionReplacesTheFile(t *testing.T) {
	dir := newDir(t)
	first := check(t, unpack.New(gzipped(t, "one"), dir, quiet), "one")
	restarted := check(t, unpack.New(gzipped(t, "one"), dir, quiet), "one")
	upgraded := check(t, unpack.New(gzipped(t, "two"), dir, quiet), "two")
	if !os.SameFile(first, restarted) {
		t.Error("a restart replaced the file")
	}
	if os.SameFile(first, upgraded) {
		t.Error("an upgrade overwrote the file of running processes")
	}
}

func TestDamageIsRepaired(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"removed":   func(path string) error { return os.RemoveAll(filepath.Dir(path)) },
		"truncated": func(path string) error { return os.Truncate(path, 1) },
		"writable":  func(path string) error { return os.Chmod(path, 0o777) },
		"symlink":   func(path string) error { return errors.Join(os.Rename(path, path+"2"), os.Symlink(path+"2", path)) },
	} {
		t.Run(name, func(t *testing.T) {
			b := unpack.New(gzipped(t, "one"), newDir(t), quiet)
			check(t, b, "one")
			must(t, damage(b.Path()))
			check(t, b, "one")
		})
	}
}

func TestUnsafeDirectoryIsNotUsed(t *testing.T) {
	for name, change := range map[string]func(dir string) error{
		"shared":        func(dir string) error { return os.Chmod(dir, os.ModeSticky|0o777) },
		"shared parent": func(dir string) error { return os.Chmod(filepath.Dir(dir), 0o770) },
		"symlink":       func(dir string) error { return errors.Join(os.Rename(dir, dir+"2"), os.Symlink(dir+"2", dir)) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := newDir(t)
			b := unpack.New(gzipped(t, "one"), dir, quiet)
			check(t, b, "one")
			must(t, change(dir))
			if path := b.Path(); path != "" {
				t.Errorf("got %s", path)
			}
		})
	}
}

func TestMissingOrTruncatedArchiveIsNotUsed(t *testing.T) {
	whole := gzipped(t, "one")
	for _, archive := range []string{"", whole[:len(whole)-1]} {
		if path := unpack.New(archive, newDir(t), quiet).Path(); path != "" {
			t.Errorf("%q: got %s", archive, path)
		}
	}
}

func TestSuspensionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := unpack.New(gzipped(t, "one"), newDir(t), quiet)
		b.Suspend(os.ErrPermission)
		if path := b.Path(); path != "" {
			t.Errorf("got %s", path)
		}
		time.Sleep(time.Hour)
		check(t, b, "one")
	})
}
