package logstore

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/types"

	"github.com/musterhq/muster/internal/linux/durable"
)

// sealingFiler creates log segments that can be sealed before they are full. A compacted entry stays in its
// file until the whole segment is deleted, and raft-wal has no call to start a new segment. It starts one
// when it finds the tail sealed after an append.
type sealingFiler struct {
	types.SegmentFiler
	reserve *reserve
	before  atomic.Uint64 // segments with a lower ID are sealed by their next append
}

// Create creates a segment.
func (e *sealingFiler) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := e.SegmentFiler.Create(info)
	if err != nil {
		return nil, err
	}
	e.reserve.setTail(info)
	return sealingWriter{w, e, info.ID}, nil
}

// RecoverTail opens the segment that was last appended to.
func (e *sealingFiler) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := e.SegmentFiler.RecoverTail(info)
	if err != nil {
		return nil, err
	}
	e.reserve.setTail(info)
	return sealingWriter{w, e, info.ID}, nil
}

type sealingWriter struct {
	types.SegmentWriter
	filer *sealingFiler
	id    uint64
}

// Append appends entries, and then seals the segment if that was requested.
func (w sealingWriter) Append(entries []types.LogEntry) error {
	if err := w.SegmentWriter.Append(entries); err != nil || w.id >= w.filer.before.Load() {
		return err
	}
	if _, err := w.ForceSeal(); err != nil {
		return fmt.Errorf("%w: %w", errUnknownDurability, err) // the entries are stored, but Raft assumes otherwise
	}
	return nil
}

// SealSegments makes the next append seal the existing segments, and returns the ID of the first segment
// after them.
func (s *Store) SealSegments() (fresh uint64, err error) {
	j := s.disk
	j.keys.Lock()
	defer j.keys.Unlock()
	present, err := j.segments.List()
	if err != nil {
		return 0, fmt.Errorf("list log segments: %w", err)
	}
	for id := range present {
		fresh = max(fresh, id+1)
	}
	j.segments.before.Store(fresh)
	return fresh, nil
}

// FirstIndexFrom returns the first index in the segments from ID fresh on, or 0 if there are none yet.
func (s *Store) FirstIndexFrom(fresh uint64) (first uint64, err error) {
	j := s.disk
	present, err := j.segments.List()
	for id, base := range present {
		if id >= fresh && (first == 0 || base < first) {
			first = base
		}
	}
	return first, err
}

// DropSegments compacts the entries before first, which a snapshot must cover, and verifies that the segments
// before fresh are durably deleted.
func (s *Store) DropSegments(fresh, first uint64) error {
	j := s.disk
	if err := j.compactBefore(first); err != nil {
		return fmt.Errorf("compact log: %w", err)
	}
	present, err := j.segments.List()
	if err != nil {
		return fmt.Errorf("list log segments: %w", err)
	}
	for id := range present {
		if id < fresh { // raft-wal deletes it after its last reader finishes
			return errors.New("an older log segment has not been deleted yet")
		}
	}
	return durable.SyncDir(j.path)
}

// compactBefore never empties the log. A log that ends before first is about to be replaced by a leader's
// snapshot.
func (j *diskLog) compactBefore(first uint64) error {
	j.keys.Lock()
	defer j.keys.Unlock()
	last, err := j.LastIndex()
	if err != nil || last < first {
		return err
	}
	j.large.forget(0, first-1)
	return j.compact(0, first-1)
}
