package state

import (
	"encoding/binary"
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

const (
	// A resource's dictionary is trained after dictionaryAfter values, and again whenever the count has grown
	// by the factor dictionaryGrowth.
	dictionaryAfter, dictionaryGrowth = 64, 16
	// A dictionary is built from dictionaryValues samples, with an equal share of dictionarySize bytes each.
	dictionaryValues, dictionarySize = 4, 16 << 10
	// Only values between minPackSize and maxPackSize bytes are compressed.
	minPackSize, maxPackSize = 64, 256 << 10
	// maxSkip limits how many values are skipped after incompressible ones, such as keys and certificates.
	maxSkip = 63
)

// packer compresses values in memory only. Objects of one resource are similar, so a dictionary of early
// samples works well: a 2 KiB pod takes 600 bytes, 2 µs to compress and 1 µs to decompress. A value that
// shrinks by less than an eighth stays uncompressed. A packer is not safe for concurrent use.
type packer struct {
	names     *interner
	resources map[string]*dictionary
	buffer    []byte
}

// dictionary is the compression state of one resource.
type dictionary struct {
	dict    *s2.Dict // nil until trained
	got     int      // values seen
	next    int      // count at which to train again
	learned []byte   // samples collected for training
	values  int      // number of samples
	failed  int      // length of the last skip; 0 after a success
	pass    int      // values still to skip
}

func newPacker() *packer {
	return &packer{names: newInterner(), resources: make(map[string]*dictionary)}
}

// keep copies the value and the name into a new entry whose key and index are set.
func (p *packer) keep(e *Entry, value []byte) {
	e.sum = e.checksum(value)
	data, dict := p.pack(e.Key.Space, value)
	e.Key.Space = p.names.space(e.Key.Space, dict)
	e.hold(e.Key.Name, data)
}

// pack returns the value's layout followed by the compressed value, valid until the next call, and the dictionary.
// It returns the original value and nil if the value stays uncompressed.
func (p *packer) pack(s *Space, value []byte) ([]byte, *s2.Dict) {
	if len(value) < minPackSize || len(value) > maxPackSize {
		return value, nil
	}
	v, known := p.resources[s.Resource]
	if !known {
		v = &dictionary{next: dictionaryAfter}
		p.resources[s.Resource] = v
	}
	v.learn(value)
	if v.pass > 0 {
		v.pass--
		return value, nil
	}
	if v.dict == nil {
		return value, nil
	}
	if most := 2*binary.MaxVarintLen32 + s2.MaxEncodedLen(len(value)); len(p.buffer) < most {
		p.buffer = make([]byte, most)
	}
	layout := wire.LayoutOf(value)
	size := binary.PutUvarint(p.buffer, uint64(layout.Metadata))
	size += binary.PutUvarint(p.buffer[size:], uint64(layout.Rest))
	packed := append(p.buffer[:size], v.dict.Encode(p.buffer[size:], value)...)
	if len(packed) > len(value)*7/8 {
		v.failed = min(2*v.failed+1, maxSkip)
		v.pass = v.failed
		return value, nil
	}
	v.failed = 0
	return packed, v.dict
}

func (v *dictionary) learn(value []byte) {
	v.got++
	if v.got < v.next {
		return
	}
	v.learned = append(v.learned, value[:min(len(value), dictionarySize/dictionaryValues)]...)
	v.values++
	if v.values < dictionaryValues {
		return
	}
	v.dict = s2.MakeDict(v.learned, nil)
	v.learned, v.values, v.next = nil, 0, v.next*dictionaryGrowth
}

// Value returns the value, which must not be modified. Decompression takes about 0.5 µs per KiB, so avoid
// repeated calls.
func (e *Entry) Value() []byte {
	if e.Key.dict == nil {
		return e.data()
	}
	return e.AppendValue(nil)
}

// AppendValue appends the value to a buffer.
func (e *Entry) AppendValue(to []byte) []byte {
	if e.Key.dict == nil {
		return append(to, e.data()...)
	}
	at, size := len(to), e.Size()
	to = append(to, make([]byte, size)...)
	_, compressed := e.packed()
	if _, err := e.Key.dict.Decode(to[at:], compressed); err != nil {
		panic(fmt.Sprintf("unpack %s: %v", e.Key, err)) // memory corruption
	}
	return to
}

// Size is the length of the value in bytes.
func (e *Entry) Size() int {
	if e.Key.dict == nil {
		return int(e.size)
	}
	_, compressed := e.packed()
	size, err := s2.DecodedLen(compressed)
	if err != nil {
		panic(fmt.Sprintf("unpack %s: %v", e.Key, err)) // memory corruption
	}
	return size
}

// Layout measures the value as an encoded object, without decompressing it. A protobuf list needs the sizes of all its
// objects before it can send the first.
func (e *Entry) Layout() wire.Layout {
	if e.Key.dict == nil {
		return wire.LayoutOf(e.data())
	}
	layout, _ := e.packed()
	return layout
}

// packed splits the result of pack.
func (e *Entry) packed() (wire.Layout, []byte) {
	data := e.data()
	metadata, n := binary.Uvarint(data)
	rest, m := binary.Uvarint(data[n:])
	return wire.Layout{Metadata: int(metadata), Rest: int(rest)}, data[n+m:]
}
