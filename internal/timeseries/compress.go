package timeseries

import (
	"encoding/binary"
	"hash/crc32"
	"os"

	"github.com/klauspost/compress/s2"
)

const (
	// maxCompressed limits the content of a compressed segment, which every reader holds in memory.
	maxCompressed = 512 << 10
	// compressedFrame is the offset of a compressed segment's only frame, after the magic and the version.
	compressedFrame = 8
)

// compressFile replaces a finished file by its compressed form. The file is not synced yet, so the kernel has normally
// written none of it.
func (w *segmentWriter) compressFile(file *os.File) error {
	content := make([]byte, w.size)
	if _, err := file.ReadAt(content, 0); err != nil {
		return err
	}
	payload := s2.EncodeBetter(nil, content)
	out := binary.BigEndian.AppendUint32([]byte(magic), compressedVersion)
	out = binary.BigEndian.AppendUint32(out, uint32(len(payload)))
	out = binary.BigEndian.AppendUint32(out, crc32.ChecksumIEEE(payload))
	out = append(out, payload...)
	if _, err := file.WriteAt(out, 0); err != nil {
		return err
	}
	w.size, w.compressed = int64(len(out)), true
	return file.Truncate(w.size)
}

// decompress fills the buffer with the whole content of a compressed segment.
func (r *segmentReader) decompress() error {
	frame := r.frame(compressedFrame)
	if frame.err != nil {
		return frame.err
	}
	if size, err := s2.DecodedLen(frame.rest); err != nil || size < headerSize || size > maxCompressed {
		return errDamaged
	}
	content, err := s2.Decode(nil, frame.rest)
	if err != nil {
		return errDamaged
	}
	r.buffer, r.start, r.end = content, 0, int64(len(content))
	return nil
}
