package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/encoding/protowire"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

// magic begins a file, names its format, and is the associated data of its boxes. Frames follow it:
//
//	length (4 bytes) | box | CRC-32C of the box (4 bytes) | length (4 bytes)
//
// A box is a compressed and encrypted historyv1.Block. The second length locates the last frame.
const magic = "muster journal 1\n"

const (
	frameOverhead = 12
	// blockSize is the uncompressed size at which a block is written, in bytes.
	blockSize = 256 << 10
	// recordsField is the number of Block.records.
	recordsField = 1
)

var errDamaged = errors.New("the file is truncated, corrupt or in another format")

// builder collects the records of one block.
type builder struct {
	Summary
	records []byte // the encoded field
	packed  []byte // reused buffer
	bucket  Bucket // of the last record
}

// message is an encodable protobuf message.
type message interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
}

func appendMessage(to []byte, m message, size int) []byte {
	to = slices.Grow(to, size)[:len(to)+size]
	_, _ = m.MarshalToSizedBufferVT(to) // fills the end, and fails only without enough space
	return to
}

// add copies a record.
func (b *builder) add(r *historyv1.Record) {
	size := r.SizeVT()
	b.records = protowire.AppendVarint(protowire.AppendTag(b.records, recordsField, protowire.BytesType), uint64(size))
	b.records = appendMessage(b.records, r, size)
	b.Oldest, b.FirstChange = lowest(b.Oldest, r.GetTimeUnixNano()), lowest(b.FirstChange, r.GetChange())
	if bucket := bucketOf(r); bucket != b.bucket {
		b.bucket = bucket.owned()
	}
	b.count(b.bucket, Usage{Size: int64(size)})
}

func bucketOf(r *historyv1.Record) Bucket { return Bucket{r.GetNamespace(), r.GetClass()} }

// encode returns the Block, which is valid until the builder changes.
func (b *builder) encode(last bool) []byte {
	rest := &historyv1.Block{Summary: b.message(), Last: last}
	return appendMessage(b.records, rest, rest.SizeVT())
}

// appendFrame appends the block to the content of a file.
func (b *builder) appendFrame(to []byte, key *keyring.Key, last bool) []byte {
	b.packed = s2.Encode(b.packed[:cap(b.packed)], b.encode(last))
	length := uint32(len(b.packed) + keyring.Overhead)
	to = binary.BigEndian.AppendUint32(to, length)
	to = key.Seal(to, b.packed, []byte(magic))
	to = binary.BigEndian.AppendUint32(to, checksum(to[len(to)-int(length):]))
	return binary.BigEndian.AppendUint32(to, length)
}

// next empties the builder for the block that follows.
func (b *builder) next() {
	b.Summary, b.records = Summary{After: b.Through, Through: b.Through, Erased: b.Erased}, b.records[:0]
}

// appendLast appends the frame that completes a file.
func appendLast(to []byte, of *Summary, key *keyring.Key) []byte {
	return (&builder{Summary: *of}).appendFrame(to, key, true)
}

func checksum(box []byte) uint32 { return crc32.Checksum(box, crc32.MakeTable(crc32.Castagnoli)) }

// nextBox returns the box of the first frame and the data after it, or false if that frame is not intact.
func nextBox(data []byte) (box, rest []byte, ok bool) {
	if len(data) < frameOverhead {
		return nil, nil, false
	}
	length := int64(binary.BigEndian.Uint32(data))
	if length < keyring.Overhead || length > int64(len(data)-frameOverhead) {
		return nil, nil, false
	}
	box = data[4 : 4+length]
	return box, data[length+frameOverhead:], checksum(box) == binary.BigEndian.Uint32(data[4+length:])
}

// boxesOf returns the boxes of a file, up to the first damaged one.
func boxesOf(file []byte) (boxes [][]byte, err error) {
	data, ok := bytes.CutPrefix(file, []byte(magic))
	for ok && len(data) > 0 {
		var box []byte
		box, data, ok = nextBox(data)
		if ok {
			boxes = append(boxes, box)
		}
	}
	if !ok {
		return boxes, errDamaged
	}
	return boxes, nil
}

// openBox decodes a box, which it overwrites.
func openBox(box []byte, keys *keyring.Ring) (*historyv1.Block, error) {
	packed, err := keys.Unseal(box, []byte(magic))
	if err != nil {
		return nil, err
	}
	plain, err := s2.Decode(nil, packed)
	if err != nil {
		return nil, err
	}
	block := &historyv1.Block{}
	return block, block.UnmarshalVTUnsafe(plain)
}
