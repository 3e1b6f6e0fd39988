//go:build root

package imagefill_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/imagefill"
	"github.com/musterhq/muster/internal/linux/safedir"
)

func own(t *testing.T, path string, id int, mode uint32) {
	t.Helper()
	must(t, os.Chown(path, id, id))
	must(t, unix.Chmod(path, mode))
}

func expectOwner(t *testing.T, path, want string) {
	t.Helper()
	var st unix.Stat_t
	must(t, unix.Lstat(path, &st))
	if got := fmt.Sprintf("%d:%d %o", st.Uid, st.Gid, st.Mode&^unix.S_IFMT); got != want {
		t.Errorf("%s is %s, want %s", path, got, want)
	}
}

func TestOwnersAndModes(t *testing.T) {
	image := tree(t, "data/ data/tool=1")
	own(t, filepath.Join(image, "data"), 70, 0o700)
	own(t, filepath.Join(image, "data/tool"), 5, 0o4711)
	must(t, unix.Mknod(filepath.Join(image, "data/device"), unix.S_IFCHR|0o666, int(unix.Mkdev(1, 3))))
	for _, c := range []struct {
		noPrivileges bool
		fsGroup      *int64
		dir, tool    string
	}{
		{false, nil, "70:70 700", "5:5 4711"},
		{true, nil, "70:70 700", "5:5 711"},
		{true, new(int64(9)), "70:9 2770", "5:9 771"},
	} {
		r := request(t.TempDir(), image)
		r.NoPrivileges, r.FSGroup = c.noPrivileges, c.fsGroup
		if c.fsGroup != nil {
			must(t, safedir.SetGroup(r.Dir, int(*c.fsGroup)))
		}
		must(t, new(imagefill.Filler).Fill(t.Context(), r))
		expectOwner(t, r.Dir, c.dir)
		expectOwner(t, filepath.Join(r.Dir, "tool"), c.tool)
		if got := list(t, r.Dir); got != "tool=1" {
			t.Errorf("the volume has %q", got)
		}
	}
}

func TestAContainerKeepsItsChangeOfAnEmptyVolume(t *testing.T) {
	dir, without, with := t.TempDir(), tree(t, ""), tree(t, "data/")
	own(t, dir, 0, 0o777)
	own(t, filepath.Join(with, "data"), 70, 0o700)
	fill := func(image, want string) {
		t.Helper()
		must(t, new(imagefill.Filler).Fill(t.Context(), request(dir, image)))
		expectOwner(t, dir, want)
	}
	fill(without, "0:0 755")
	fill(with, "70:70 700")
	own(t, dir, 0, 0o777)
	fill(without, "0:0 777")
	fill(with, "0:0 777")
}

func TestReplaceKeepsEverythingOfTheImage(t *testing.T) {
	image := tree(t, "data/ data/tool=1")
	own(t, filepath.Join(image, "data"), 70, 0o1770)
	own(t, filepath.Join(image, "data/tool"), 5, 0o4711)
	must(t, unix.Mknod(filepath.Join(image, "data/null"), unix.S_IFCHR|0o600, int(unix.Mkdev(1, 3))))
	r := request(t.TempDir(), image)
	must(t, imagefill.Replace(t.Context(), r.Dir, r.Image, "/data"))
	expectOwner(t, r.Dir, "70:70 1770")
	expectOwner(t, filepath.Join(r.Dir, "tool"), "5:5 4711")
	expectOwner(t, filepath.Join(r.Dir, "null"), "0:0 600")
	must(t, imagefill.Replace(t.Context(), r.Dir, r.Image, "/missing"))
	if got := list(t, r.Dir); got != "" {
		t.Errorf("the directory still has %q", got)
	}
}

func TestFileSystemWithoutAttributesGetsAdvice(t *testing.T) {
	dir, image := t.TempDir(), tree(t, "data/ data/a=1")
	must(t, unix.Setxattr(filepath.Join(image, "data/a"), "user.a", []byte("a"), 0))
	must(t, unix.Mount("ramfs", dir, "ramfs", 0, ""))
	t.Cleanup(func() { must(t, unix.Unmount(dir, 0)) })
	err := new(imagefill.Filler).Fill(t.Context(), request(dir, image))
	if got := list(t, dir); err == nil || !strings.Contains(err.Error(), "nocopy") || got != "" {
		t.Errorf("got %v, and the volume has %q", err, got)
	}
}
