package keyring

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// A stream is a header (magic, key ID and their CRC-32C) followed by boxes. Every box holds chunkSize bytes,
// except the shorter last one. Each is bound to the stream's name and its position, so none can be moved or
// omitted.
const (
	magic     = "encrypted by muster 1\n"
	headSize  = len(magic) + idSize + crc32.Size
	chunkSize = 64 << 10
)

func head(id ID) []byte {
	b := append([]byte(magic), id[:]...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func associatedData(name string, number uint64) []byte {
	return binary.LittleEndian.AppendUint64([]byte(name), number)
}

// KeyOf returns the ID of the key that encrypts a file, or false if the file is unencrypted.
func KeyOf(file io.ReaderAt) (id ID, encrypted bool, err error) {
	b := make([]byte, headSize)
	if _, err := file.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return ID{}, false, err
	}
	if !bytes.HasPrefix(b, []byte(magic)) {
		return ID{}, false, nil
	}
	id = ID(b[len(magic):])
	if !bytes.Equal(b, head(id)) {
		return ID{}, true, fmt.Errorf("block at offset 0: %w", ErrDamaged)
	}
	return id, true, nil
}

// writer encrypts a stream.
type writer struct {
	to      io.Writer
	key     *Key
	name    string
	number  uint64
	pending []byte // less than a chunk
	out     []byte // to write with the next box
	err     error
}

// Encrypt returns a writer that encrypts the named stream. Closing it completes the stream, and does not
// close to.
func (k *Key) Encrypt(to io.Writer, name string) io.WriteCloser {
	return &writer{to: to, key: k, name: name, pending: make([]byte, 0, chunkSize), out: head(k.ID)}
}

// Write adds to the stream.
func (w *writer) Write(p []byte) (written int, err error) {
	for len(p) > 0 && w.err == nil {
		n := min(len(p), chunkSize-len(w.pending))
		w.pending, p, written = append(w.pending, p[:n]...), p[n:], written+n
		if len(w.pending) == chunkSize {
			w.flush()
		}
	}
	return written, w.err
}

// Close writes the last box.
func (w *writer) Close() error {
	if w.err == nil {
		w.flush()
	}
	return w.err
}

func (w *writer) flush() {
	w.out = w.key.Seal(w.out, w.pending, associatedData(w.name, w.number))
	_, w.err = w.to.Write(w.out)
	w.number, w.pending, w.out = w.number+1, w.pending[:0], w.out[:0]
}

// reader decrypts a stream.
type reader struct {
	from   io.ReaderAt
	key    *Key
	name   string
	number uint64
	box    []byte
	rest   []byte // unread plaintext
	err    error
}

// Decrypt returns a reader for the named stream, given the key ID from KeyOf. It yields only authenticated
// bytes, and io.EOF only at the true end.
func (r *Ring) Decrypt(from io.ReaderAt, id ID, name string) (io.Reader, error) {
	key, err := r.find(id)
	if err != nil {
		return nil, err
	}
	return &reader{from: from, key: key, name: name, box: make([]byte, chunkSize+Overhead)}, nil
}

// Read returns bytes of the stream.
func (r *reader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.err = r.next()
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *reader) next() error {
	offset := int64(headSize) + int64(r.number)*int64(len(r.box))
	n, err := r.from.ReadAt(r.box, offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if r.rest, err = r.key.open(r.box[:n], associatedData(r.name, r.number)); err != nil {
		return fmt.Errorf("block at offset %d: %w", offset, err)
	}
	r.number++
	if n < len(r.box) {
		return io.EOF
	}
	return nil
}
