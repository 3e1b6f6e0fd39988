//go:build root

package restic_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/restictest"
)

func run(t testing.TB, repo restictest.Directory, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "restic", append([]string{"--no-cache", "--repo", string(repo)}, args...)...)
	cmd.Env = append(os.Environ(), "RESTIC_PASSWORD="+password)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("restic %v: %v\n%s", args, err, out)
	}
	return string(out)
}

func writeEveryType(t *testing.T, dir string) {
	at := func(name string) string { return filepath.Join(dir, name) }
	write(t, dir, "a/text \xff\"\\", bytes.Repeat([]byte("text"), 1<<20))
	write(t, dir, "a.setuid", []byte("#!"))
	write(t, dir, "empty", nil)
	write(t, dir, "sparse", []byte("start"))
	f, err := os.OpenFile(at("sparse"), os.O_WRONLY, 0)
	check(t, err)
	_, err = f.WriteAt([]byte("middle"), 20<<20+3)
	acl := []byte("\x02\x00\x00\x00" + "\x01\x00\x06\x00\xff\xff\xff\xff" + "\x02\x00\x04\x00\x07\x00\x00\x00" +
		"\x04\x00\x04\x00\xff\xff\xff\xff" + "\x10\x00\x04\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff")
	for _, err := range []error{
		err, f.Truncate(40 << 20), f.Close(),
		os.Link(at("a.setuid"), at("a/hard")), os.Chown(at("a.setuid"), 1001, 1002), unix.Chmod(at("a.setuid"), 0o6755),
		os.Symlink("../missing", at("a/soft")), os.Lchown(at("a/soft"), 5, 6),
		unix.Mkfifo(at("fifo"), 0o640), unix.Mknod(at("null"), unix.S_IFCHR|0o600, int(unix.Mkdev(1, 3))),
		os.Mkdir(at("sticky"), 0o700), unix.Chmod(at("sticky"), 0o1777),
		unix.Setxattr(at("a"), "user.binary", []byte{0, 0xff}, 0), unix.Setxattr(at("empty"), "system.posix_acl_access", acl, 0),
		os.Chown(dir, 999, 999), os.Chmod(dir, 0o700),
	} {
		check(t, err)
	}
}

func wantSparse(t *testing.T, dir string) {
	t.Helper()
	var s unix.Stat_t
	check(t, unix.Stat(filepath.Join(dir, "sparse"), &s))
	if s.Blocks*512 > 4<<20 {
		t.Errorf("the sparse file occupies %d bytes", s.Blocks*512)
	}
}

func TestResticReadsOurRepository(t *testing.T) {
	backend := restictest.Directory(t.TempDir())
	dir, older, newer := twoSnapshots(t, backend)
	repo := initRepository(t, backend)
	writeEveryType(t, dir)
	writeWide(t, dir)
	id, _ := backUp(t, repo, dir, newer)
	check(t, repo.Prune(t.Context(), []restic.ID{older}))
	if out := run(t, backend, "check", "--read-data"); strings.Contains(out, "non-critical") {
		t.Errorf("restic check has remarks:\n%s", out)
	}
	want, target := describe(t, dir), t.TempDir()
	wantSparse(t, wantRestored(t, repo, id, want))
	// Versions before 0.15 write holes as zeros.
	if strings.Contains(run(t, backend, "restore", "--help"), "--sparse") {
		run(t, backend, "restore", id.String(), "--target", target, "--sparse")
		wantSparse(t, filepath.Join(target, "data"))
	} else {
		run(t, backend, "restore", id.String(), "--target", target)
	}
	wantTree(t, filepath.Join(target, "data"), want)

	// A user may also maintain the repository with restic.
	run(t, backend, "forget", newer.String(), "--prune", "--max-unused", "0")
	check(t, repo.Prune(t.Context(), nil))
	wantRestored(t, repo, id, want)
}

func TestResticAcceptsARepairedRepository(t *testing.T) {
	backend := restictest.Directory(t.TempDir())
	dir, older, newer := twoSnapshots(t, backend)
	repo := initRepository(t, backend)
	// Any blob can be the first of its pack, and no repair can bring back what the directory no longer has.
	check(t, repo.Prune(t.Context(), []restic.ID{older}))
	for kind, how := range map[string]string{"data": "alter the start", "index": "truncate"} {
		files, _ := list(t, backend, kind)
		for _, f := range files {
			harm(t, backend, f.Name, how)
		}
	}
	_ = readAll(t, repo)
	backUp(t, repo, dir, newer)
	run(t, backend, "check", "--read-data")
	check(t, repo.Prune(t.Context(), nil))
	if out := run(t, backend, "check", "--read-data"); strings.Contains(out, "non-critical") {
		t.Errorf("restic check has remarks:\n%s", out)
	}
}
