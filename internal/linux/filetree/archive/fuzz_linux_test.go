package archive_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/internal/linux/filetree/archive"
	"github.com/musterhq/muster/internal/linux/filetree/internal/treetest"
	"github.com/musterhq/muster/internal/testing/fuzztest"
)

// packedSeeds returns an export of a few files, and an export of a sparse file.
func packedSeeds(f *testing.F) (small, sparse []byte) {
	dir := f.TempDir()
	file := filepath.Join(dir, "file")
	treetest.Must(f, os.WriteFile(file, []byte("text"), 0o640), os.Link(file, file+"2"))
	small = pack(f, dir)
	treetest.Must(f, os.Remove(file+"2"), os.Truncate(file, 1<<30))
	return small, pack(f, dir)
}

func FuzzUnpack(f *testing.F) {
	small, sparse := packedSeeds(f)
	file := tar.Header{Name: "a/file", Size: 3}
	for _, seed := range [][]byte{
		small,
		sparse,
		build(f, file, tar.Header{Name: "a", Typeflag: tar.TypeDir}, tar.Header{Name: "b", Typeflag: tar.TypeFifo}),
		build(f, tar.Header{Name: "early", Typeflag: tar.TypeLink, Linkname: "a/file"}, file),
		build(f, tar.Header{Name: "a", Typeflag: tar.TypeSymlink, Linkname: filepath.Dir(fuzztest.Neighbor)}, file),
		build(f, tar.Header{Name: "a/file", Typeflag: tar.TypeSymlink, Linkname: "../" + fuzztest.Neighbor}, file),
		build(f, tar.Header{Name: "a", Typeflag: tar.TypeLink, Linkname: fuzztest.Neighbor}),
		build(f, tar.Header{Name: "a", Mode: 0o6000, PAXRecords: map[string]string{"SCHILY.xattr.user.a": "b"}}),
		build(f, tar.Header{Name: "null", Typeflag: tar.TypeChar, Devmajor: 1, Devminor: 3}),
	} {
		f.Add(seed, false)
	}
	f.Add(small, true)
	f.Fuzz(func(t *testing.T, data []byte, strip bool) {
		options := archive.Options{Level: archive.UserDirectory}
		if strip {
			options.StripComponents = 1
		}
		data = fuzztest.FixTar(data)
		dir := fuzztest.Destination(t)
		summary, err := archive.Unpack(t.Context(), bytes.NewReader(data), dir, options)
		checkRestricted(t, dir)
		if err != nil {
			return
		}
		// Without its last zeros, the archive has no end marker.
		truncated := bytes.NewReader(bytes.TrimRight(data, "\x00"))
		if _, err := archive.Unpack(t.Context(), truncated, fuzztest.Destination(t), options); err == nil {
			t.Error("a truncated archive was accepted")
		}
		if summary.Bytes < 1<<20 { // The comparison reads holes.
			checkExport(t, dir)
		}
	})
}

// checkRestricted fails if a tree has a file that gives privileges.
func checkRestricted(t *testing.T, dir string) {
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() && info.Mode()&(fs.ModeDevice|fs.ModeSetuid|fs.ModeSetgid) != 0 {
			t.Errorf("%q has the mode %v", path, info.Mode())
		}
		return nil
	})
}

// checkExport fails unless an imported tree survives an export and another import.
func checkExport(t *testing.T, dir string) {
	var out bytes.Buffer
	_, err := archive.Pack(t.Context(), &out, dir, archive.Privileged)
	if errors.Is(err, fs.ErrPermission) {
		return
	}
	treetest.Must(t, err, archive.End(&out))
	again := fuzztest.Destination(t)
	_, err = archive.Unpack(t.Context(), &out, again, archive.Options{Level: archive.Privileged})
	treetest.Must(t, err)
	treetest.Equal(t, again, dir)
}
