package volumetransfer

import (
	"bufio"
	"compress/bzip2"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/musterhq/muster/internal/linux/filetree"
)

// padded accepts zeros after compressed data. bsdtar adds them when it writes to a pipe.
type padded struct {
	decoder io.Reader
	input   *bufio.Reader
	err     error
}

// Read implements io.Reader.
func (p *padded) Read(data []byte) (n int, err error) {
	if p.err != nil {
		return 0, p.err
	}
	n, p.err = p.decoder.Read(data)
	if afterStream(p.err) && p.onlyZerosFollow() {
		p.err = io.EOF
	}
	return n, p.err
}

// afterStream reports whether a decoder has verified a whole stream, and found something else than another stream.
func afterStream(err error) bool {
	return errors.Is(err, gzip.ErrHeader) || errors.Is(err, zstd.ErrMagicMismatch) ||
		errors.Is(err, bzip2.StructuralError("bad magic value in continuation file"))
}

func (p *padded) onlyZerosFollow() bool {
	rest, err := p.input.Peek(p.input.Size())
	return errors.Is(err, io.EOF) && filetree.IsZero(rest)
}
