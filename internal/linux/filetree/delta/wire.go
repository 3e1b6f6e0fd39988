// Package delta brings a copy of a tree on another machine up to date by
// transferring the blocks that differ.
//
// Send and Receive take turns on one stream, and neither reads beyond its last
// message, so the stream can carry other messages or more trees. They notice
// the end of their context between messages; the caller must interrupt a
// blocked stream. After an error, close the stream. Neither trusts the other.
package delta

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"time"

	"github.com/musterhq/muster/internal/linux/filetree"
)

const (
	version = 1
	// blockSize is the unit of comparison, and windowSize the most that one query covers.
	blockSize  = 16 << 10
	windowSize = 4 << 20
	// A file of up to smallFile bytes is sent whole, which is cheaper than a round trip.
	smallFile = 32 << 10
	// A frame is sent when it reaches frameSize. One more record must fit in maxFrame.
	frameSize = 256 << 10
	maxFrame  = 2 << 20
	// fileCost is the memory in bytes with which each side remembers a file.
	fileCost = 48
)

// The kinds of records. DESIGN.md describes their fields.
const (
	kindVersion   = 1
	kindEntry     = 2 // In a journal, a regular file starts as one hole.
	kindEdit      = 3 // In a journal, a regular file keeps its content.
	kindUnchanged = 4 // A regular file is as in the base.
	kindData      = 5
	kindHole      = 6
	kindQuery     = 7
	kindHashes    = 8
	kindEnd       = 9
)

// ErrCorrupt reports a malformed stream or a damaged journal.
var ErrCorrupt = errors.New("corrupt volume data")

// Stats describes a transfer.
type Stats struct {
	// Entries counts the names in the tree.
	Entries int64
	// Size is the length of all regular files, including holes.
	Size int64
	// Transferred counts the bytes of content that were sent.
	Transferred int64
}

type record struct {
	kind           uint64
	entry          filetree.Entry
	offset, length int64
	// data is valid until the next record is read.
	data []byte
}

func isEntry(kind uint64) bool { return kind == kindEntry || kind == kindEdit || kind == kindUnchanged }

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// encoder writes records in frames: length, checksum, whole records.
type encoder struct {
	w   io.Writer
	buf []byte
}

func (c *encoder) numbers(numbers ...uint64) {
	for _, n := range numbers {
		c.buf = binary.AppendUvarint(c.buf, n)
	}
}

func (c *encoder) bytes(b []byte) {
	c.numbers(uint64(len(b)))
	c.buf = append(c.buf, b...)
}

func (c *encoder) write(r record) error {
	if len(c.buf) == 0 {
		c.buf = append(c.buf, make([]byte, 8)...)
	}
	c.numbers(r.kind)
	if e := r.entry; isEntry(r.kind) {
		c.bytes([]byte(e.Path))
		c.bytes([]byte(e.Target))
		c.bytes([]byte(e.LinkTo))
		c.numbers(uint64(e.Mode), uint64(e.UID), uint64(e.GID), uint64(e.Size), e.Device,
			uint64(e.ModTime.Unix()), uint64(e.ModTime.Nanosecond()),
			uint64(e.AccessTime.Unix()), uint64(e.AccessTime.Nanosecond()), uint64(len(e.Xattrs)))
		for _, x := range e.Xattrs {
			c.bytes([]byte(x.Name))
			c.bytes(x.Value)
		}
	} else {
		c.numbers(uint64(r.offset), uint64(r.length))
		c.bytes(r.data)
	}
	if len(c.buf) >= frameSize {
		return c.flush()
	}
	return nil
}

// send writes a record for which the other side is waiting.
func (c *encoder) send(r record) error {
	if err := c.write(r); err != nil {
		return err
	}
	return c.flush()
}

func (c *encoder) flush() error {
	if len(c.buf) == 0 {
		return nil
	}
	binary.BigEndian.PutUint32(c.buf, uint32(len(c.buf)-8))
	binary.BigEndian.PutUint32(c.buf[4:], checksum(c.buf[8:]))
	_, err := c.w.Write(c.buf)
	c.buf = c.buf[:0]
	return err
}

type decoder struct {
	r         io.Reader
	buf, rest []byte
	malformed bool
}

func (d *decoder) fill(n int) error {
	if cap(d.buf) < n {
		d.buf = make([]byte, n)
	}
	d.buf = d.buf[:n]
	_, err := io.ReadFull(d.r, d.buf)
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (d *decoder) readFrame() error {
	if err := d.fill(8); err != nil {
		return err
	}
	size, sum := binary.BigEndian.Uint32(d.buf), binary.BigEndian.Uint32(d.buf[4:])
	if size > maxFrame {
		return fmt.Errorf("%w: frame exceeds %d bytes", ErrCorrupt, maxFrame)
	}
	if err := d.fill(int(size)); err != nil {
		return err
	}
	if checksum(d.buf) != sum {
		return fmt.Errorf("%w: wrong checksum", ErrCorrupt)
	}
	d.rest = d.buf
	return nil
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 {
		d.malformed = true
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) bytes() []byte {
	n := d.number()
	if n > uint64(len(d.rest)) {
		d.malformed = true
		return nil
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) time() time.Time { return time.Unix(int64(d.number()), int64(d.number())) }

func (d *decoder) read() (r record, err error) {
	if len(d.rest) == 0 {
		if err := d.readFrame(); err != nil {
			return r, err
		}
	}
	r.kind = d.number()
	if isEntry(r.kind) {
		r.entry = filetree.Entry{
			Path: string(d.bytes()), Target: string(d.bytes()), LinkTo: string(d.bytes()),
			Mode: fs.FileMode(d.number()), UID: uint32(d.number()), GID: uint32(d.number()),
			Size: int64(d.number()), Device: d.number(), ModTime: d.time(), AccessTime: d.time(),
		}
		n := d.number()
		d.malformed = d.malformed || n > 32<<10 // The list of names has at most 64 KiB.
		for ; n > 0 && !d.malformed; n-- {
			r.entry.Xattrs = append(r.entry.Xattrs, filetree.Xattr{Name: string(d.bytes()), Value: bytes.Clone(d.bytes())})
		}
	} else {
		r.offset, r.length, r.data = int64(d.number()), int64(d.number()), d.bytes()
	}
	if d.malformed || r.offset < 0 || r.length < 0 || (r.kind == kindData && r.length != int64(len(r.data))) {
		return r, fmt.Errorf("%w: malformed record", ErrCorrupt)
	}
	return r, nil
}

func (d *decoder) expect(kind uint64) (record, error) {
	r, err := d.read()
	if err == nil && r.kind != kind {
		err = unexpected(r)
	}
	if err == nil && kind == kindVersion && r.offset != version {
		err = fmt.Errorf("format version %d is not supported", r.offset)
	}
	return r, err
}

func unexpected(r record) error {
	return fmt.Errorf("%w: unexpected record of kind %d", ErrCorrupt, r.kind)
}
