package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"
)

const (
	// blockBytes is the unit of reading and of compression. It holds several of the longest entries.
	blockBytes = 64 << 10
	// Each compressed block follows a Zstandard skippable frame with its compressed and its original size.
	headerMagic = 0x184D2A50
	headerBytes = 16
	sizesBytes  = 8
)

var errCorrupt = errors.New("the file is corrupt")

// blocks reads a raw or a compressed file in blocks of whole entries. Offsets refer to the raw content.
type blocks struct {
	file   *os.File
	packed bool
	buf    []byte
	// at is the position of the next header in a compressed file, and offset that of its block.
	at, offset int64
}

// read returns the entries from offset on, or io.EOF. The result is valid until the next call, and offset
// must not decrease.
func (b *blocks) read(offset int64, p *packer) ([]byte, error) {
	if b.buf == nil {
		b.buf = make([]byte, blockBytes)
	}
	if b.packed {
		return b.unpack(offset, p)
	}
	n, err := b.file.ReadAt(b.buf, offset)
	if end := bytes.LastIndexByte(b.buf[:n], '\n'); end >= 0 {
		return b.buf[:end+1], nil
	}
	return b.buf[:n], err // Either io.EOF, or a whole block without a newline, which is no entry.
}

func (b *blocks) unpack(offset int64, p *packer) ([]byte, error) {
	for {
		var header [headerBytes]byte
		if n, err := b.file.ReadAt(header[:], b.at); err != nil && (n == 0 || !errors.Is(err, io.EOF)) {
			return nil, err
		}
		word := func(i int) int64 { return int64(binary.LittleEndian.Uint32(header[4*i:])) }
		packedSize, rawSize := word(2), word(3)
		if word(0) != headerMagic || packedSize > 2*blockBytes || rawSize == 0 {
			return nil, errCorrupt
		}
		at, skip := b.at+headerBytes, offset-b.offset
		b.at, b.offset = at+packedSize, b.offset+rawSize
		if skip >= rawSize {
			continue
		}
		raw, err := p.unpack(io.NewSectionReader(b.file, at, packedSize), b.buf)
		if err != nil || int64(len(raw)) != rawSize || skip < 0 {
			return nil, errCorrupt
		}
		return raw[skip:], nil
	}
}

// packer compresses and decompresses blocks. It allocates on first use, and starts no goroutines.
type packer struct {
	encoder *zstd.Encoder
	decoder *zstd.Decoder
	buf     bytes.Buffer
}

// pack compresses a whole file.
func (p *packer) pack(to io.Writer, from *os.File) (err error) {
	if p.encoder == nil {
		p.encoder, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(blockBytes), zstd.WithLowerEncoderMem(true))
		if err != nil {
			return err
		}
	}
	in, out := blocks{file: from}, make([]byte, headerBytes)
	for offset := int64(0); ; {
		raw, err := in.read(offset, nil)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		out, offset = p.encoder.EncodeAll(raw, out[:headerBytes]), offset+int64(len(raw))
		for i, word := range []int{headerMagic, sizesBytes, len(out) - headerBytes, len(raw)} {
			binary.LittleEndian.PutUint32(out[4*i:], uint32(word))
		}
		if _, err := to.Write(out); err != nil {
			return err
		}
	}
}

func (p *packer) unpack(frame io.Reader, into []byte) (_ []byte, err error) {
	if p.decoder == nil {
		p.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(2*blockBytes))
		if err != nil {
			return nil, err
		}
	}
	p.buf.Reset()
	if _, err := p.buf.ReadFrom(frame); err != nil {
		return nil, err
	}
	return p.decoder.DecodeAll(p.buf.Bytes(), into[:0])
}
