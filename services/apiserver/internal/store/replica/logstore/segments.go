package logstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/process/failpoint"
)

// segmentFS is raft-wal's file system, extended with failpoints and the handling of full disks.
type segmentFS struct {
	*walfs.FS
	reserve *reserve
}

func newSegments(r *reserve) *segment.Filer {
	return segment.NewFiler(r.dir, segmentFS{walfs.New(), r})
}

// Create creates a segment, preallocated if there is enough space or a spare.
func (s segmentFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	failpoint.Hit("replica/segment/noted")
	file, err := s.FS.Create(dir, name, uint64(allocationFor(int64(size))))
	if durable.IsDiskFull(err) {
		file, err = s.createOnFullDisk(dir, name)
	}
	if err != nil {
		return nil, err
	}
	failpoint.Hit("replica/segment/made")
	return newSegmentWriter(file, false, &s.reserve.written)
}

// createOnFullDisk replaces a segment whose preallocation has failed.
func (s segmentFS) createOnFullDisk(dir, name string) (types.WritableFile, error) {
	if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err := s.reserve.take(name); err != nil {
		// raft-wal cannot retry Create. Skip the preallocation, so that the appends fail instead, which can
		// be retried.
		return s.FS.Create(dir, name, 0)
	}
	if err := durable.SyncDir(dir); err != nil {
		return nil, err
	}
	return s.FS.OpenWriter(dir, name)
}

// OpenWriter opens the tail segment. It syncs the directory, because the process that created the segment may
// have crashed before doing so.
func (s segmentFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	file, err := s.FS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	if err := durable.SyncDir(dir); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return newSegmentWriter(file, true, &s.reserve.written)
}

// Delete removes a segment, or makes it the spare.
func (s segmentFS) Delete(dir, name string) error {
	failpoint.Hit("replica/segment/remove")
	gone, err := s.reserve.recycle(name)
	if !gone {
		err = s.FS.Delete(dir, name)
	}
	failpoint.Hit("replica/segment/removed")
	return err
}

// segmentFile is the file type that raft-wal's file system returns.
type segmentFile interface {
	types.WritableFile
	Truncate(size int64) error
	Stat() (os.FileInfo, error)
}

// segmentWriter is the tail segment. raft-wal writes each batch with one call and syncs it with the next.
type segmentWriter struct {
	segmentFile
	// torn is set while a partly written batch may follow the last complete one.
	torn bool
	fill zeroFill
	// written receives the end of each batch.
	written *atomic.Int64
}

func newSegmentWriter(file types.WritableFile, torn bool, written *atomic.Int64) (*segmentWriter, error) {
	segment, ok := file.(segmentFile)
	if !ok {
		return nil, errors.Join(fmt.Errorf("unexpected raft-wal segment file %T", file), file.Close())
	}
	info, err := segment.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &segmentWriter{segmentFile: segment, torn: torn, fill: zeroFill{size: info.Size()}, written: written}, nil
}

// WriteAt writes a batch.
func (w *segmentWriter) WriteAt(p []byte, offset int64) (int, error) {
	if w.torn {
		if err := w.clear(offset); err != nil {
			return 0, fmt.Errorf("%w: %w", errUnknownDurability, err)
		}
		w.torn = false
	}
	if err := w.fill.extend(w.segmentFile, offset, offset+int64(len(p))); err != nil {
		return 0, err // Writing zeros changed no content.
	}
	failpoint.Hit("replica/log/write")
	if failpoint.Armed("replica/log/half-written") {
		_, _ = w.segmentFile.WriteAt(p[:len(p)/2], offset)
	}
	failpoint.Hit("replica/log/half-written")
	n, err := w.segmentFile.WriteAt(p, offset)
	failpoint.Hit("replica/log/written")
	if err != nil && !errors.Is(err, io.EOF) {
		if undone := w.clear(offset); undone != nil {
			return n, fmt.Errorf("%w: %w; %w", errUnknownDurability, err, undone)
		}
		return n, err
	}
	w.written.Store(offset + int64(n))
	return n, err
}

// clear removes a partly written batch, whose end would otherwise survive behind a shorter one. Entries hold
// user data, which could look like valid frames.
func (w *segmentWriter) clear(offset int64) error {
	if err := erase(w.segmentFile, offset); err != nil {
		return err
	}
	info, err := w.Stat()
	if err != nil {
		return err
	}
	w.fill = zeroFill{size: info.Size()}
	return nil
}

// errUnknownDurability means that a batch may be on disk in whole, in part or not at all. After a failed
// fsync the kernel may mark dirty pages clean, so a retry proves nothing.
var errUnknownDurability = errors.New("the write may or may not be on disk")

// Sync makes a batch durable.
func (w *segmentWriter) Sync() error {
	if err := w.segmentFile.Sync(); err != nil {
		return fmt.Errorf("%w: %w", errUnknownDurability, err)
	}
	failpoint.Hit("replica/log/synced")
	return nil
}
