package logstore

import (
	"bytes"
	"io"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// The largest buffer kept for reuse, and an entry's overhead beyond its data and extensions, in bytes.
const (
	maxBufferKept = 1 << 20
	entryHead     = 64
)

// logCodec encodes entries like raft-wal's codec, but into a reused buffer. raft-wal grows a new buffer for
// each entry and then copies it.
//
// raft-wal rejects a custom codec with the built-in ID, yet marks all segments with that ID and reads them
// only with a matching codec. So ID returns an external ID once, for the check.
type logCodec struct {
	wal.BinaryCodec
	checked bool
	memory  []byte
	used    int
}

func (c *logCodec) ID() uint64 {
	if c.checked {
		return wal.CodecBinaryV1
	}
	c.checked = true
	return wal.FirstExternalCodecID
}

// reuse resets the buffer after the encoded entries have been written.
func (c *logCodec) reuse() {
	c.used = 0
	if len(c.memory) > maxBufferKept {
		c.memory = nil
	}
}

// Encode writes an entry.
func (c *logCodec) Encode(log *raft.Log, w io.Writer) error {
	if buffer, ok := w.(*bytes.Buffer); ok && buffer.Cap() == 0 {
		*buffer = *bytes.NewBuffer(c.take(len(log.Data) + len(log.Extensions) + entryHead))
	}
	return c.BinaryCodec.Encode(log, w)
}

func (c *logCodec) take(size int) []byte {
	if c.used+size > len(c.memory) {
		c.memory, c.used = make([]byte, max(2*len(c.memory), size)), 0
	}
	taken := c.memory[c.used : c.used : c.used+size]
	c.used += size
	return taken
}
