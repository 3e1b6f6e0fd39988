package logstore

import (
	"bytes"
	"io"

	"github.com/musterhq/muster/internal/linux/durable"
)

// wipeChunk is how many bytes wipe reads at a time.
const wipeChunk = 64 << 10

// wipeable is a segment's file.
type wipeable interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
}

// wipe durably zeroes a file from offset to its end, and writes only where the file has other content. A truncation
// would release the file's disk space, which the log may not get back.
func wipe(file wipeable, offset int64) error {
	chunk := make([]byte, wipeChunk)
	changed := false
	for {
		n, err := file.ReadAt(chunk, offset)
		if ignoreEOF(err) != nil {
			return err
		}
		if n == 0 {
			break
		}
		if !bytes.Equal(chunk[:n], zeros[:n]) {
			changed = true
			if _, err := file.WriteAt(zeros[:n], offset); err != nil {
				return err
			}
		}
		offset += int64(n)
	}
	if !changed {
		return nil
	}
	return file.Sync()
}

// erase is wipe, unless overwriting needs free space that is missing, as with copy-on-write. Then it truncates the file.
func erase(file segmentFile, offset int64) error {
	err := wipe(file, offset)
	if durable.IsDiskFull(err) {
		return file.Truncate(offset)
	}
	return err
}
