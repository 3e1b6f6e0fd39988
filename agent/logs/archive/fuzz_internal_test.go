package archive

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/internal/testing/fuzztest"
)

func fileWith(t testing.TB, content []byte) *os.File {
	path := filepath.Join(t.TempDir(), "file")
	writeErr := os.WriteFile(path, content, 0o600)
	file, err := os.Open(path)
	if err := errors.Join(writeErr, err); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return file
}

// readFrom returns the content of a file from an offset, up to its end or an error.
func readFrom(t *testing.T, in *blocks, offset int, p *packer) (content []byte, err error) {
	for {
		block, err := in.read(int64(offset+len(content)), p)
		if errors.Is(err, io.EOF) {
			return content, nil
		}
		if err != nil {
			return content, err
		}
		if len(block) == 0 || len(block) > 2*blockBytes {
			t.Fatalf("a block has %d bytes", len(block))
		}
		content = append(content, block...)
	}
}

// FuzzBlocks compresses a log of repeated text and damages the result. It also reads the text as a compressed file.
func FuzzBlocks(f *testing.F) {
	const entry = "2026-01-01T10:00:00.000000001Z stdout F a line\n"
	p := &packer{}
	compress := func(t testing.TB, raw []byte) []byte {
		var packed bytes.Buffer
		if err := p.pack(&packed, fileWith(t, raw)); err != nil {
			t.Fatal(err)
		}
		return packed.Bytes()
	}
	f.Add([]byte(entry), uint16(3000), uint32(blockBytes+1), uint16(30), byte(1))
	f.Add([]byte(entry+"unterminated"), uint16(1), uint32(0), uint16(12), byte(1))
	f.Add(compress(f, []byte(entry+entry)), uint16(1), uint32(0), uint16(0), byte(0))
	f.Fuzz(func(t *testing.T, text []byte, repeats uint16, start uint32, offset uint16, mask byte) {
		if _, err := readFrom(t, &blocks{file: fileWith(t, text), packed: true}, 0, p); err != nil && !errors.Is(err, errCorrupt) {
			t.Error(err)
		}
		raw := bytes.Repeat(text, min(int(repeats), 3*blockBytes/(len(text)+1)))
		want, _ := readFrom(t, &blocks{file: fileWith(t, raw)}, 0, nil)
		if !bytes.HasPrefix(raw, want) || bytes.Contains(raw[len(want):], []byte("\n")) {
			t.Fatalf("%d of the %d bytes of the raw file are readable", len(want), len(raw))
		}
		packed, skip := compress(t, raw), min(int(start), len(want))
		got, err := readFrom(t, &blocks{file: fileWith(t, packed), packed: true}, skip, p)
		if err != nil || !bytes.Equal(got, want[skip:]) {
			t.Errorf("got %d bytes from offset %d, want %d: %v", len(got), skip, len(want)-skip, err)
		}
		got, err = readFrom(t, &blocks{file: fileWith(t, fuzztest.Damage(packed, offset, mask)), packed: true}, 0, p)
		if !bytes.HasPrefix(want, got) || (err == nil && len(got) < len(want)) {
			t.Errorf("the damaged file has %d bytes that are not the %d bytes of the log: %v", len(got), len(want), err)
		}
	})
}
