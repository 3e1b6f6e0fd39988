package wire

import (
	"encoding/binary"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// maxVersionField is the size of a resourceVersion field with the largest revision, in bytes.
const maxVersionField = 22

// Layout has the sizes, in bytes, from which the size of an object with any resourceVersion follows.
type Layout struct {
	// Metadata is the size of the metadata's contents without the resourceVersion field.
	Metadata int
	// Rest is the size of the fields after the metadata.
	Rest int
}

// LayoutOf measures an encoded object.
func LayoutOf(object []byte) Layout {
	at := locate(object)
	return Layout{Metadata: at.kept(), Rest: len(object) - at.end}
}

// Size returns the size of the object after SetResourceVersion.
func (l Layout) Size(revision uint64) int {
	field := 3 // the tag, the length and the last digit
	for ; revision >= 10; revision /= 10 {
		field++
	}
	return protowire.SizeTag(Metadata) + protowire.SizeBytes(l.Metadata+field) + l.Rest
}

// SetResourceVersion sets the resourceVersion of the object in buffer[start:], and returns the buffer. The result is
// what Kubernetes' encoder writes. Appending a second metadata field would be valid too, but protobuf.js keeps only
// the last occurrence of a field.
func SetResourceVersion(buffer []byte, start int, revision uint64) []byte {
	version := protowire.AppendTag(make([]byte, 0, maxVersionField), ResourceVersion, protowire.BytesType)
	version = strconv.AppendUint(append(version, 0), revision, 10)
	version[1] = byte(len(version) - 2)

	at := locate(buffer[start:])
	header := protowire.AppendTag(make([]byte, 0, 1+binary.MaxVarintLen64), Metadata, protowire.BytesType)
	header = protowire.AppendVarint(header, uint64(at.kept()+len(version)))

	buffer = slices.Replace(buffer, start+at.version, start+at.versionEnd, version...)
	return slices.Replace(buffer, start, start+at.contents, header...)
}

// offsets are the bounds of the metadata's contents, and of the resourceVersion field within them.
type offsets struct{ contents, version, versionEnd, end int }

func (o offsets) kept() int { return o.end - o.contents - (o.versionEnd - o.version) }

// locate relies on the ascending order in which encoders write fields. A missing field has empty bounds.
func locate(object []byte) offsets {
	number, kind, end := protowire.ConsumeField(object)
	if end < 0 || number != Metadata || kind != protowire.BytesType {
		return offsets{}
	}
	start := end - len(contents(object))
	for at := start; ; {
		number, _, size := protowire.ConsumeField(object[at:end])
		switch {
		case size < 0 || number > ResourceVersion:
			return offsets{start, at, at, end}
		case number == ResourceVersion:
			return offsets{start, at, at + size, end}
		}
		at += size
	}
}
