// Package treetest changes trees at random and compares them, without using filetree.
package treetest

import (
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/durable"
)

// Must ends the test if any error is set.
func Must(t testing.TB, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Bytes returns n bytes that depend on the seed.
func Bytes(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

// Describe returns a line for each file with everything that a copy must keep.
func Describe(t testing.TB, dir string) string {
	t.Helper()
	var out strings.Builder
	first := map[uint64]string{}
	Must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		var s unix.Stat_t
		Must(t, err, unix.Lstat(path, &s))
		name := strings.TrimPrefix(path, dir)
		if first[s.Ino] == "" {
			first[s.Ino] = name
		}
		target, _ := os.Readlink(path)
		var data []byte
		if d.Type().IsRegular() {
			data, err = os.ReadFile(path)
		}
		fmt.Fprintf(&out, "%q =%q %o %d:%d %v dev %d %q %d/%x %q\n", name, first[s.Ino], s.Mode, s.Uid, s.Gid,
			s.Mtim, s.Rdev, target, len(data), crc32.ChecksumIEEE(data), xattrs(t, path))
		return err
	}))
	return out.String()
}

func xattrs(t testing.TB, path string) (all []string) {
	buf := make([]byte, 4096)
	n, err := unix.Llistxattr(path, buf)
	Must(t, err)
	for _, name := range strings.FieldsFunc(string(buf[:n]), func(r rune) bool { return r == 0 }) {
		n, err := unix.Lgetxattr(path, name, buf)
		Must(t, err)
		all = append(all, name+"="+string(buf[:n]))
	}
	slices.Sort(all)
	return all
}

// Equal ends the test if the trees differ.
func Equal(t testing.TB, got, want string) {
	t.Helper()
	if g, w := Describe(t, got), Describe(t, want); g != w {
		t.Fatalf("the copy is\n%s\nbut the source is\n%s", g, w)
	}
}

// Mutate attempts n random changes. It uses few names, so that types and hard
// links collide, and ignores the changes that fail.
func Mutate(r *rand.Rand, dir string, n int) {
	pick := func() string {
		names := []string{"a", "a-b", "b", "\xff\n"}
		path := filepath.Join(dir, names[r.IntN(4)])
		if info, err := os.Lstat(path); err == nil && info.IsDir() && r.IntN(4) > 0 {
			path = filepath.Join(path, names[r.IntN(4)])
		}
		return path
	}
	for range n {
		switch path := pick(); r.IntN(16) {
		case 0, 1:
			_ = os.RemoveAll(path)
		case 2, 3:
			_ = os.Mkdir(path, 0o750)
		case 4, 5:
			_ = os.Link(pick(), path)
		case 6:
			_ = durable.RenameNoSync(pick(), path)
		case 7:
			_ = os.Symlink(fmt.Sprint("missing/", r.IntN(2)), path)
		case 8:
			_ = unix.Mknod(path, []uint32{unix.S_IFIFO, unix.S_IFSOCK}[r.IntN(2)]|0o640, 0)
		case 9:
			_ = unix.Lsetxattr(path, "user.a", Bytes(1, r.IntN(3)*200), 0)
		case 10:
			_ = unix.Lremovexattr(path, "user.a")
			_ = os.Chmod(path, 0o700|fs.FileMode(r.IntN(64))|fs.ModeSetgid*fs.FileMode(r.IntN(2)))
		default:
			edit(r, path)
		}
	}
}

func edit(r *rand.Rand, path string) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0o644)
	if err != nil {
		return
	}
	defer func() { _ = f.Close() }()
	size := func() int64 { return r.Int64N(1 << (10 + r.IntN(10))) }
	switch r.IntN(4) {
	case 0:
		_ = f.Truncate(size())
	case 1:
		_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, size(), size())
	default:
		_, _ = f.WriteAt(Bytes(byte(r.IntN(256)), int(size())), size())
	}
}
