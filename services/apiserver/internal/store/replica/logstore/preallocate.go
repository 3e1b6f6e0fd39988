package logstore

import (
	"io"

	"golang.org/x/sys/unix"
)

// zeroFillBytes is how many bytes are zeroed at a time. A larger value makes the next sync slower, a smaller
// one makes such syncs more frequent.
const zeroFillBytes = 1 << 20

// maxZeroFillBatch is the largest batch that is written over zeros, in bytes. Larger batches amortize the
// journal commit, and zeroing would double the disk's writes when it is busiest.
const maxZeroFillBatch = 16 << 10

var zeros [zeroFillBytes]byte

// zeroFill tracks the zeroed region ahead of a segment's tail. Segments are preallocated, but the first write
// to an unwritten extent changes metadata, so its fsync waits for the file system's journal. An fsync in a
// zeroed region mostly does not. On ext4 this saves a quarter to a third of the fsync time.
//
// fdatasync would save little more: the journal is only awaited when the mtime has changed, which happens
// every few milliseconds.
type zeroFill struct {
	size int64 // allocated size of the segment
	end  int64 // end of the zeroed or written region
}

// extend zeroes the region of a small batch and the space after it, within the allocated size.
func (b *zeroFill) extend(file io.WriterAt, from, to int64) error {
	if to <= b.end || to-from > maxZeroFillBatch {
		return nil
	}
	for b.end = max(b.end, from); b.end < min(to, b.size); {
		n, err := file.WriteAt(zeros[:min(zeroFillBytes, b.size-b.end)], b.end)
		b.end += int64(n)
		if err != nil {
			return err
		}
	}
	return nil
}

// preallocate allocates the first MiB of a file, so that writes within it succeed on a full disk. Raft stops
// if it cannot store its term. Errors are ignored, because there is no alternative.
func preallocate(path string) { _ = allocate(path, keepSize, 1<<20) }

// allocate allocates the first size bytes of an existing file.
func allocate(path string, mode uint32, size int64) error {
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	return fallocate(fd, mode, size)
}
