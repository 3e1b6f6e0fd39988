package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/musterhq/muster/internal/process/failpoint"
)

// rolloverDB is raft-wal's metadata store. raft-wal seals a segment by writing an index at its end, and only
// later records that and starts the next segment. After a crash in between, it treats the sealed segment as
// the tail and rejects every append ("segment is sealed"). Load finishes the rollover first.
type rolloverDB struct {
	*metadb.BoltMetaDB
	segments int // number of segments in the stored state
}

// Load returns the log's state, with an unsealed tail segment.
func (r *rolloverDB) Load(dir string) (types.PersistentState, error) {
	state, err := r.BoltMetaDB.Load(dir)
	n := len(state.Segments)
	r.segments = n
	if err != nil || n == 0 || !state.Segments[n-1].SealTime.IsZero() {
		return state, err
	}
	tail := &state.Segments[n-1]
	sealed, err := finishSeal(dir, tail)
	if err != nil || !sealed {
		return state, err
	}
	next := types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: tail.MaxIndex + 1, MinIndex: tail.MaxIndex + 1,
		SizeLimit: tail.SizeLimit, Codec: tail.Codec, CreateTime: time.Now(),
	}
	state.NextSegmentID++
	state.Segments = append(state.Segments, next) // raft-wal creates the file
	failpoint.Hit("replica/start/rotate")
	err = r.CommitState(state)
	failpoint.Hit("replica/start/rotated")
	return state, err
}

// CommitState stores the list of segments.
func (r *rolloverDB) CommitState(state types.PersistentState) error {
	if n := len(state.Segments); n > 1 && n > r.segments {
		failpoint.Hit("replica/segment/sealed")
	}
	failpoint.Hit("replica/segment/note")
	if err := r.BoltMetaDB.CommitState(state); err != nil {
		return err
	}
	r.segments = len(state.Segments)
	return nil
}

// finishSeal marks the tail as sealed if it has a complete index, and removes a partly written index.
func finishSeal(dir string, tail *types.SegmentInfo) (sealed bool, err error) {
	w, err := newSegments(newReserve(dir)).RecoverTail(*tail)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil // raft-wal creates it
	}
	if err != nil {
		return false, err
	}
	defer func() { _ = w.Close() }()
	sealed, start, err := w.Sealed()
	if err != nil || !sealed {
		return false, err
	}
	file, err := os.OpenFile(filepath.Join(dir, segment.FileName(*tail)), os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }()
	if sealed, err = indexed(file, start, *tail, w); err != nil {
		return false, err
	}
	if !sealed {
		return false, errors.Join(erase(file, int64(start)-frameHeader), file.Sync())
	}
	tail.SealTime, tail.MaxIndex, tail.IndexStart = time.Now(), w.LastIndex(), start
	return true, file.Sync()
}

// frameHeader is the size of the header before the index. The header ends with the index's length.
const frameHeader = 8

// indexed reports whether an index holds exactly the offset of every entry.
func indexed(file io.ReaderAt, start uint64, tail types.SegmentInfo, w types.SegmentWriter) (bool, error) {
	entries, ok := w.(interface {
		OffsetForFrame(index uint64) (uint32, error)
	})
	if !ok {
		return false, fmt.Errorf("unexpected raft-wal segment writer %T", w)
	}
	var size [4]byte
	if _, err := file.ReadAt(size[:], int64(start)-4); err != nil {
		return false, err
	}
	last := w.LastIndex()
	if last == 0 || uint64(binary.LittleEndian.Uint32(size[:])) != 4*(last-tail.BaseIndex+1) {
		return false, nil
	}
	index := make([]byte, binary.LittleEndian.Uint32(size[:]))
	if _, err := file.ReadAt(index, int64(start)); err != nil {
		return false, ignoreEOF(err)
	}
	for i := tail.MinIndex; i <= last; i++ {
		offset, err := entries.OffsetForFrame(i)
		if err != nil {
			return false, err
		}
		if binary.LittleEndian.Uint32(index[4*(i-tail.BaseIndex):]) != offset {
			return false, nil
		}
	}
	return true, nil
}

func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
