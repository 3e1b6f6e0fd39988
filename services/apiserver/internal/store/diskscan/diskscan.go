// Package diskscan searches a directory for plaintext, as the thief of a disk would. It is for tests.
package diskscan

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// zstdMagic begins each compressed block.
var zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}

// Search returns the relative paths of the files under dir that contain value: raw, in hex or in base64,
// including inside compressed blocks. value must have at least 8 bytes.
func Search(t testing.TB, dir, value string) (found []string) {
	t.Helper()
	unpacker, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	defer unpacker.Close()
	forms := formsOf(value)
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && entry.Type().IsRegular() {
			content, err = os.ReadFile(path)
		}
		if holds(content, forms) || holds(unpacked(unpacker, content), forms) {
			found = append(found, path[len(dir)+1:])
		}
		if errors.Is(err, fs.ErrNotExist) && path != dir { // removed by the running server
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// formsOf returns the encodings of a value. Its base64 form depends on its alignment, and at the ends on the
// surrounding bytes.
func formsOf(value string) [][]byte {
	forms := [][]byte{[]byte(value), hex.AppendEncode(nil, []byte(value))}
	for skip := range 3 {
		whole := []byte(value[skip : skip+(len(value)-skip)/3*3])
		forms = append(forms, base64.StdEncoding.AppendEncode(nil, whole), base64.URLEncoding.AppendEncode(nil, whole))
	}
	return forms
}

func holds(content []byte, forms [][]byte) bool {
	return slices.ContainsFunc(forms, func(form []byte) bool { return bytes.Contains(content, form) })
}

// unpacked returns the content of all zstd blocks, at any offset.
func unpacked(unpacker *zstd.Decoder, content []byte) []byte {
	var all bytes.Buffer
	for {
		at := bytes.Index(content, zstdMagic)
		if at < 0 {
			return all.Bytes()
		}
		if unpacker.Reset(bytes.NewReader(content[at:])) == nil {
			_, _ = io.Copy(&all, unpacker) // fails on the bytes after the block
		}
		content = content[at+1:]
	}
}
