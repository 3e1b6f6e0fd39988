package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/musterhq/muster/internal/linux/durable"
)

// Names in the log's directory. raft-wal ignores them, because they do not end in .wal.
const (
	// spareFile is allocated, and holds only zeros.
	spareFile = "spare"
	// unfinishedSpareFile is being allocated or wiped.
	unfinishedSpareFile = "spare.tmp"
)

// segmentSize returns the size at which a new segment is sealed. Tests lower raft-wal's default.
func segmentSize() int { return min(wal.DefaultSegmentSize, 32<<20) }

// allocationFor returns the bytes to allocate for a segment. The batch that seals a segment ends beyond its size.
func allocationFor(size int64) int64 { return size + size/32 }

// reserve is the disk space that the log owns and has not used: the rest of the tail segment, and a spare segment.
// On a full disk, a rollover takes the spare, and a compaction turns an old segment into the next spare. The space
// never returns to the file system in between, where another program could take it.
type reserve struct {
	dir  string
	size int64 // allocation of a segment
	// written is the end of the tail's last batch.
	written atomic.Int64
	tail    atomic.Pointer[tailFile]

	mu sync.Mutex // held while the spare changes
}

// tailFile is the segment that is appended to.
type tailFile struct {
	path string
	size int64 // allocation that it needs
}

func newReserve(dir string) *reserve {
	r := &reserve{dir: dir, size: allocationFor(int64(segmentSize()))}
	r.tail.Store(&tailFile{})
	return r
}

func (r *reserve) path(name string) string { return filepath.Join(r.dir, name) }

// setTail records which segment is appended to.
func (r *reserve) setTail(info types.SegmentInfo) {
	r.tail.Store(&tailFile{path: r.path(segment.FileName(info)), size: allocationFor(int64(info.SizeLimit))})
	r.written.Store(0)
}

// take gives the spare the name of a new segment.
func (r *reserve) take(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return durable.RenameNoSync(r.path(spareFile), r.path(name))
}

// recycle turns a segment into the spare, if the spare is missing. It reports whether the segment is gone.
func (r *reserve) recycle(name string) (bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hasSpare() || sizeOf(r.path(name)) < r.size {
		return false, nil
	}
	if err := durable.Rename(r.path(name), r.path(unfinishedSpareFile)); err != nil {
		return false, err
	}
	return true, r.finishSpare()
}

// recover finishes a spare that a crash has interrupted, because the file may still hold entries.
func (r *reserve) recover() error {
	if sizeOf(r.path(unfinishedSpareFile)) == 0 {
		return nil
	}
	return r.finishSpare()
}

// finishSpare makes the unfinished spare the spare, or deletes it if the file system cannot allocate or wipe it.
func (r *reserve) finishSpare() error {
	path := r.path(unfinishedSpareFile)
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	err = wipe(file, 0)
	if err == nil && sizeOf(path) < r.size {
		err = fallocate(int(file.Fd()), 0, r.size)
	}
	err = errors.Join(err, file.Sync(), file.Close())
	if err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return durable.RenameNoSync(path, r.path(spareFile))
}

func (r *reserve) hasSpare() bool { return sizeOf(r.path(spareFile)) > 0 }

// refill allocates what is missing of the tail and the spare, as far as that takes at most the given bytes.
func (r *reserve) refill(bytes int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	tail := r.tail.Load()
	missing := max(0, tail.size-sizeOf(tail.path))
	if missing > bytes {
		return nil
	}
	if missing > 0 {
		err := allocate(tail.path, 0, tail.size)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if r.hasSpare() || missing+r.size > bytes {
		return nil
	}
	return r.finishSpare()
}

// sizeOf returns the size of a file, or 0 if there is no such file.
func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// Reserved returns how many bytes can be appended to the log without any free disk space.
func (s *Store) Reserved() int64 {
	r := s.reserve
	if r == nil {
		return 0
	}
	tail := r.tail.Load()
	unused := min(sizeOf(tail.path), tail.size) - r.written.Load()
	return max(0, unused) + min(sizeOf(r.path(spareFile)), r.size)
}

// LacksSpare reports whether the next rollover needs free disk space, unless the log is compacted first.
func (s *Store) LacksSpare() bool { return s.reserve != nil && !s.reserve.hasSpare() }

// Refill completes the log's reserve, if that takes at most the given bytes of disk space.
func (s *Store) Refill(bytes int64) error {
	if s.reserve == nil {
		return nil
	}
	if err := s.reserve.refill(bytes); err != nil {
		return fmt.Errorf("reserve disk space for the log: %w", err)
	}
	return nil
}
