package snapshotfile

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"hash"
	"io"

	"github.com/klauspost/compress/zstd"
)

// Writer encodes a snapshot file. It is not safe for concurrent use.
type Writer struct {
	to      io.Writer
	whole   hash.Hash // of all that was written
	packer  *zstd.Encoder
	pending []byte // of the stream, less than a block
	packed  []byte
	end     End
	err     error
}

// NewWriter writes the header. The output is complete only after Close succeeds.
func NewWriter(to io.Writer, header Header) (*Writer, error) {
	// Use the fastest level, because snapshots compete with other work. The format has its own checksums.
	packer, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithEncoderCRC(false), zstd.WithWindowSize(blockSize), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, fmt.Errorf("write snapshot: %w", err)
	}
	w := &Writer{to: to, whole: sha256.New(), packer: packer, pending: make([]byte, 0, blockSize), end: End{Entries: header.Entries}}
	text, err := json.Marshal(header)
	if err != nil {
		return nil, fmt.Errorf("write snapshot header: %w", err)
	}
	w.put([]byte(magic))
	w.frame(kindHeader, text, len(text))
	return w, w.err
}

// Write adds to the stream.
func (w *Writer) Write(p []byte) (int, error) {
	written := 0
	for len(p) > 0 && w.err == nil {
		n := min(len(p), blockSize-len(w.pending))
		w.pending = append(w.pending, p[:n]...)
		p, written = p[n:], written+n
		if len(w.pending) == blockSize {
			w.flush()
		}
	}
	return written, w.err
}

// Close writes the trailer. It does not close the underlying writer.
func (w *Writer) Close() error {
	w.flush()
	w.end.SHA256 = w.whole.Sum(nil)
	text, err := json.Marshal(w.end)
	if err != nil {
		return fmt.Errorf("write snapshot end: %w", err)
	}
	w.frame(kindEnd, text, len(text))
	return w.err
}

func (w *Writer) flush() {
	if len(w.pending) == 0 {
		return
	}
	w.packed = w.packer.EncodeAll(w.pending, w.packed[:0])
	w.frame(kindBlock, w.packed, len(w.pending))
	w.end.Blocks++
	w.end.Length += uint64(len(w.pending))
	w.pending = w.pending[:0]
}

func (w *Writer) frame(kind byte, payload []byte, unpacked int) {
	w.put(head(kind, payload, unpacked))
	w.put(payload)
}

func (w *Writer) put(b []byte) {
	if w.err != nil {
		return
	}
	w.whole.Write(b) // never fails
	if _, err := w.to.Write(b); err != nil {
		w.err = fmt.Errorf("write snapshot: %w", err)
	}
}

// Write writes a complete file with the content that stream produces.
func Write(to io.Writer, header Header, stream func(io.Writer) error) error {
	w, err := NewWriter(to, header)
	if err != nil {
		return err
	}
	if err := stream(w); err != nil {
		return err
	}
	return w.Close()
}
