package podcopy

import (
	"archive/tar"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/testing/fuzztest"
)

// archiveOf returns an archive whose files consist of the letter x.
func archiveOf(f *testing.F, headers ...tar.Header) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, h := range headers {
		h.Mode |= 0o700
		headerErr := w.WriteHeader(&h)
		_, err := w.Write(bytes.Repeat([]byte("x"), int(h.Size)))
		if err := errors.Join(headerErr, err); err != nil {
			f.Fatal(err)
		}
	}
	return out.Bytes()
}

// hasLargeFile recognizes sparse files, whose holes unpack would write.
func hasLargeFile(data []byte) bool {
	for r := tar.NewReader(bytes.NewReader(data)); ; {
		h, err := r.Next()
		if err != nil {
			return false
		}
		if h.Size > 1<<20 {
			return true
		}
	}
}

// FuzzUnpack copies a container's directory into a directory that has a symlink to the outside.
func FuzzUnpack(f *testing.F) {
	directory, file := tar.Header{Name: "./a/", Typeflag: tar.TypeDir}, tar.Header{Name: "./a/file", Size: 3, Mode: 0o6000}
	f.Add(archiveOf(f, tar.Header{Name: "./", Typeflag: tar.TypeDir}, directory, file, tar.Header{Name: "b", Typeflag: tar.TypeLink, Linkname: "a/file"}))
	f.Add(archiveOf(f, tar.Header{Name: "a", Typeflag: tar.TypeSymlink, Linkname: filepath.Dir(fuzztest.Neighbor)}, directory, file))
	f.Add(archiveOf(f, tar.Header{Name: "link", Size: 3}))
	f.Add(archiveOf(f, tar.Header{Name: "a", Typeflag: tar.TypeLink, Linkname: "link"}, tar.Header{Name: fuzztest.Neighbor}))
	f.Fuzz(func(t *testing.T, data []byte) {
		data = fuzztest.FixTar(data)
		if hasLargeFile(data) {
			t.Skip()
		}
		dir := fuzztest.Destination(t)
		if err := os.Symlink(fuzztest.Neighbor, filepath.Join(dir, "link")); err != nil {
			t.Fatal(err)
		}
		_ = unpack(&renamed{Reader: tar.NewReader(bytes.NewReader(data)), top: ".", name: "."}, dir, false)
		_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err != nil {
				return nil
			}
			if info.Mode()&^(fs.ModeDir|fs.ModeSymlink|fs.ModePerm) != 0 {
				t.Errorf("%q has the mode %v", path, info.Mode())
			}
			if strings.HasPrefix(info.Name(), ".muster-") && !bytes.Contains(data, []byte(info.Name())) {
				t.Errorf("the temporary file %q remains", path)
			}
			return nil
		})
	})
}
