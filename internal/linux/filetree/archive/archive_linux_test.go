package archive_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/musterhq/muster/internal/linux/filetree/archive"
	"github.com/musterhq/muster/internal/linux/filetree/internal/treetest"
)

func pack(t testing.TB, dir string) []byte {
	t.Helper()
	var out bytes.Buffer
	_, err := archive.Pack(t.Context(), &out, dir, archive.Privileged)
	treetest.Must(t, err, archive.End(&out))
	return out.Bytes()
}

func unpack(t *testing.T, data []byte, o archive.Options) (string, archive.Summary, error) {
	dir := t.TempDir()
	summary, err := archive.Unpack(t.Context(), bytes.NewReader(data), dir, o)
	return dir, summary, err
}

// build returns an archive whose regular files consist of the letter x.
func build(t testing.TB, headers ...tar.Header) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, h := range headers {
		h.Mode |= 0o700
		h.Uid, h.Gid = os.Geteuid(), os.Getegid()
		treetest.Must(t, w.WriteHeader(&h))
		_, err := w.Write(bytes.Repeat([]byte("x"), int(h.Size)))
		treetest.Must(t, err)
	}
	treetest.Must(t, w.Close())
	return out.Bytes()
}

// randomTree returns a tree without sockets.
func randomTree(t *testing.T, seed uint64) string {
	dir := t.TempDir()
	treetest.Mutate(rand.New(rand.NewPCG(seed, 0)), dir, 60)
	treetest.Must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type() == fs.ModeSocket {
			return os.Remove(path)
		}
		return err
	}))
	return dir
}

func TestRoundTrip(t *testing.T) {
	for seed := range uint64(20) {
		source := randomTree(t, seed)
		dir, _, err := unpack(t, pack(t, source), archive.Options{Level: archive.Privileged})
		treetest.Must(t, err)
		treetest.Equal(t, dir, source)
	}
}

func gnuTar(t *testing.T, stdin []byte, args ...string) ([]byte, error) {
	t.Helper()
	if version, _ := exec.Command("tar", "--version").Output(); !bytes.Contains(version, []byte("GNU")) {
		t.Skip("GNU tar is not installed")
	}
	c := exec.Command("tar", args...)
	c.Stdin = bytes.NewReader(stdin)
	return c.Output()
}

func TestSparseFilesWithGNUTar(t *testing.T) {
	source, byTar := randomTree(t, 1), t.TempDir()
	f, err := os.Create(filepath.Join(source, "sparse"))
	treetest.Must(t, err, f.Truncate(65<<20))
	_, err = f.WriteAt([]byte("middle"), 5<<20+7)
	treetest.Must(t, err, f.Close())
	ours := pack(t, source)
	if len(ours) > 8<<20 {
		t.Errorf("the archive has %d bytes, so it stores the holes", len(ours))
	}
	_, err = gnuTar(t, ours, "-xpf-", "--xattrs", "-C", byTar)
	treetest.Must(t, err)
	theirs, err := gnuTar(t, nil, "-cSf-", "--xattrs", "-C", byTar, ".")
	treetest.Must(t, err)
	dir, _, err := unpack(t, theirs, archive.Options{Level: archive.Privileged, Limit: 8 << 20})
	treetest.Must(t, err)
	treetest.Equal(t, dir, source)
}

func TestHugeHoles(t *testing.T) {
	source := t.TempDir()
	for name, size := range map[string]int64{"a": 60 << 20, "b": 60 << 20, "huge": 8 << 40, "z": 1} {
		f, err := os.Create(filepath.Join(source, name))
		treetest.Must(t, err, f.Truncate(size))
		_, err = f.WriteAt([]byte("x"), size/2)
		treetest.Must(t, err, f.Close())
	}
	archives := map[string][]byte{"Pack": pack(t, source)}
	if size := len(archives["Pack"]); size > 64<<20 {
		t.Errorf("the archive has %d bytes, so it stores the holes of several files", size)
	}
	for _, format := range []string{"--format=gnu", "--sparse-version=0.0", "--sparse-version=0.1", "--sparse-version=1.0"} {
		data, err := gnuTar(t, nil, "-cSf-", "--format=posix", format, "-C", source, ".")
		treetest.Must(t, err)
		archives[format] = data
	}
	for format, data := range archives {
		dir, summary, err := unpack(t, data, archive.Options{Limit: 1 << 20})
		treetest.Must(t, err)
		f, err := os.Open(filepath.Join(dir, "huge"))
		treetest.Must(t, err)
		middle := make([]byte, 3)
		_, err = f.ReadAt(middle, 4<<40-1)
		treetest.Must(t, err, f.Close())
		if string(middle) != "\x00x\x00" || summary.Files != 4 || summary.Bytes != 8<<40+120<<20+1 {
			t.Errorf("%s: read %q, with the summary %+v", format, middle, summary)
		}
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func TestEndlessZerosFail(t *testing.T) {
	var header bytes.Buffer
	treetest.Must(t, tar.NewWriter(&header).WriteHeader(&tar.Header{Name: "bomb", Size: 1 << 40}))
	for _, start := range [][]byte{header.Bytes(), build(t, tar.Header{Name: "file"})} {
		r := io.MultiReader(bytes.NewReader(start), zeros{})
		if _, err := archive.Unpack(t.Context(), r, t.TempDir(), archive.Options{Limit: 1 << 30}); err == nil {
			t.Error("the archive was accepted")
		}
	}
}

func TestBinaryNamesAreDeclared(t *testing.T) {
	source := t.TempDir()
	treetest.Must(t, os.WriteFile(filepath.Join(source, "caf\xe9"), nil, 0o600))
	if !bytes.Contains(pack(t, source), []byte("hdrcharset=BINARY")) {
		t.Error("the archive claims that the name is UTF-8")
	}
}

func TestAnyOrder(t *testing.T) {
	then := time.Unix(1e9, 0)
	dir, _, err := unpack(t, build(t,
		tar.Header{Name: "top/a/link", Typeflag: tar.TypeLink, Linkname: "./top/b/c/file"},
		tar.Header{Name: "top/a/", Typeflag: tar.TypeDir, ModTime: then},
		tar.Header{Name: "/top/b/c/file", Size: 1},
		tar.Header{Name: "top/a/twice", Typeflag: tar.TypeSymlink, Linkname: "link"},
		tar.Header{Name: "./top//a/twice", Size: 3},
		tar.Header{Name: "top/a/twice", Typeflag: tar.TypeLink, Linkname: "top/a/twice"},
		tar.Header{Name: "top/", Typeflag: tar.TypeDir, Mode: 0o710, ModTime: then},
	), archive.Options{StripComponents: 1})
	treetest.Must(t, err)
	stat := func(path string) fs.FileInfo {
		info, err := os.Lstat(filepath.Join(dir, path))
		treetest.Must(t, err)
		return info
	}
	for what, ok := range map[string]bool{
		"an early hard link":           os.SameFile(stat("a/link"), stat("b/c/file")) && stat("a/link").Size() == 1,
		"a directory that is reopened": stat("a").ModTime().Equal(then),
		"a missing parent":             stat("b").Mode().Perm() == 0o755,
		"a repeated path":              stat("a/twice").Size() == 3,
		"a late root":                  stat(".").Mode().Perm() == 0o710 && stat(".").ModTime().Equal(then),
	} {
		if !ok {
			t.Errorf("%s is wrong in\n%s", what, treetest.Describe(t, dir))
		}
	}
}

func TestNothingEscapes(t *testing.T) {
	outside := t.TempDir()
	file := filepath.Join(outside, "file")
	treetest.Must(t, os.WriteFile(file, []byte("outside"), 0o600))
	before := treetest.Describe(t, outside)
	toDir := tar.Header{Name: "s", Typeflag: tar.TypeSymlink, Linkname: outside}
	toFile := tar.Header{Name: "s", Typeflag: tar.TypeSymlink, Linkname: file}
	for name, c := range map[string]struct {
		headers  []tar.Header
		accepted bool
	}{
		"a parent path":             {headers: []tar.Header{{Name: "../" + filepath.Base(outside) + "/new"}}},
		"a file below a symlink":    {headers: []tar.Header{toDir, {Name: "s/new"}}},
		"a directory below one":     {headers: []tar.Header{toDir, {Name: "s/new/", Typeflag: tar.TypeDir}}},
		"a link through one":        {headers: []tar.Header{toDir, {Name: "l", Typeflag: tar.TypeLink, Linkname: "s/file"}}},
		"an early link through one": {headers: []tar.Header{{Name: "l", Typeflag: tar.TypeLink, Linkname: "s/file"}, toDir}},
		"an absolute link":          {headers: []tar.Header{{Name: "l", Typeflag: tar.TypeLink, Linkname: file}}},
		"a symlink as the root":     {headers: []tar.Header{{Name: ".", Typeflag: tar.TypeSymlink, Linkname: outside}}},
		"an absolute path":          {[]tar.Header{{Name: file, Size: 1}}, true},
		"a file over a symlink":     {[]tar.Header{toFile, {Name: "s", Size: 1}}, true},
		"a directory over one":      {[]tar.Header{toDir, {Name: "s/", Typeflag: tar.TypeDir, Mode: 0o777}, {Name: "s/new"}}, true},
	} {
		if _, _, err := unpack(t, build(t, c.headers...), archive.Options{}); (err == nil) != c.accepted {
			t.Errorf("%s: %v", name, err)
		}
		if after := treetest.Describe(t, outside); after != before {
			t.Fatalf("%s changed the other directory:\n%s", name, after)
		}
	}
}

func TestIncompleteArchivesFail(t *testing.T) {
	whole := build(t, tar.Header{Name: "empty"}, tar.Header{Name: strings.Repeat("ü", 90), Size: 600})
	for size := 0; size < len(whole); size += 256 {
		if _, _, err := unpack(t, whole[:size], archive.Options{}); !errors.Is(err, archive.ErrTruncated) {
			t.Errorf("after %d bytes: %v", size, err)
		}
	}
	if _, _, err := unpack(t, slices.Concat(whole, whole), archive.Options{}); err == nil {
		t.Error("a second archive was ignored")
	}
	for size := 0; size <= len(whole)-1024; size += 512 {
		var out bytes.Buffer
		err := archive.Copy(&out, io.MultiReader(bytes.NewReader(whole[:size]), iotest.ErrReader(io.ErrClosedPipe)))
		if _, tarErr := gnuTar(t, out.Bytes(), "-tf-"); !errors.Is(err, io.ErrClosedPipe) || tarErr == nil {
			t.Errorf("a copy that failed after %d bytes returned %v, and tar %v", size, err, tarErr)
		}
	}
}

func TestLimit(t *testing.T) {
	for _, h := range []tar.Header{{Name: "large", Size: 65 << 10}, {Name: strings.Repeat("d/", 20) + "empty"}} {
		if _, _, err := unpack(t, build(t, h), archive.Options{Limit: 64 << 10}); !errors.Is(err, archive.ErrTooLarge) {
			t.Errorf("%s: %v", h.Name, err)
		}
	}
}

func TestLevels(t *testing.T) {
	data := build(t,
		tar.Header{Name: "device", Typeflag: tar.TypeChar, Devmajor: 1, Devminor: 3},
		tar.Header{Name: "program", Mode: 0o4755, PAXRecords: map[string]string{
			"SCHILY.xattr.trusted.a": "1", "SCHILY.xattr.com.apple.provenance": "1", "SCHILY.xattr.security.selinux": "1",
		}})
	for level, warnings := range map[archive.Level]int{"": 4, archive.Restricted: 4, archive.Baseline: 3} {
		dir, summary, err := unpack(t, data, archive.Options{Level: level})
		treetest.Must(t, err)
		info, err := os.Stat(filepath.Join(dir, "program"))
		treetest.Must(t, err)
		tree, setuid := treetest.Describe(t, dir), info.Mode()&fs.ModeSetuid != 0
		kept := strings.Contains(tree, "device") || strings.Contains(tree, "trusted")
		if kept || setuid != (level == archive.Baseline) || len(summary.Warnings()) != warnings {
			t.Errorf("level %q created\n%s\nwith the warnings %q", level, tree, summary.Warnings())
		}
	}
}
