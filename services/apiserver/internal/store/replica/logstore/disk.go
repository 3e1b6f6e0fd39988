package logstore

import (
	"errors"
	"fmt"
	"runtime"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

// diskLog is the log on disk. It encrypts and checksums each entry, and keeps a mark of the last index to
// detect a lost tail. raft-wal treats a corrupt tail as a torn write and silently drops it.
type diskLog struct {
	*wal.WAL
	codec    *logCodec
	segments *sealingFiler
	keys     *datadir.KeyManager
	boxes    []byte // reused buffer for encrypted entries
	stall    *stall
	mark     *mark
	path     string
	large    *largeEntries
	fail     func(error)
	// truncated is set between a truncation of the tail and the next append. Raft registers the truncation
	// only with that append.
	truncated bool
}

// GetLog reads an entry. Raft would panic on an unreadable entry, so GetLog stops the member and exits the
// calling goroutine instead.
func (j *diskLog) GetLog(index uint64, log *raft.Log) error {
	err := j.read(index, log)
	switch {
	case err == nil, errors.Is(err, wal.ErrClosed):
		return err
	case errors.Is(err, raft.ErrLogNotFound):
		return raft.ErrLogNotFound // Raft then sends a snapshot, but only for the unwrapped error
	}
	j.fail(err)
	runtime.Goexit()
	return nil
}

func (j *diskLog) read(index uint64, log *raft.Log) error {
	if err := j.WAL.GetLog(index, log); err != nil {
		return fmt.Errorf("read log entry %d: %w", index, err)
	}
	if err := decodeEntry(log, j.keys.Ring); err != nil {
		return fmt.Errorf("read log entry %d: %w", index, err)
	}
	if log.Index != index {
		return fmt.Errorf("%w: found log entry %d at index %d", datadir.ErrDamaged, log.Index, index)
	}
	return nil
}

// StoreLog appends an entry.
func (j *diskLog) StoreLog(log *raft.Log) error { return j.StoreLogs([]*raft.Log{log}) }

// StoreLogs appends entries, and advances the mark once they are durable.
func (j *diskLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	defer j.stall.begin()()
	if err := failpoint.Write("replica/log/append", j.path); err != nil {
		return err
	}
	j.keys.Lock()
	defer j.keys.Unlock()
	defer j.codec.reuse()
	if err := j.WAL.StoreLogs(j.encode(logs)); err != nil {
		return j.appendError(err)
	}
	failpoint.Hit("replica/log/appended")
	if err := j.mark.set(logs[len(logs)-1].Index, false); err != nil {
		j.fail(err) // Raft assumes that the entries were not stored
		return err
	}
	j.truncated = false
	for _, log := range logs {
		j.large.note(log)
	}
	failpoint.Hit("replica/log/marked")
	return nil
}

// encode returns entries in their stored form. They are valid until the next call.
func (j *diskLog) encode(logs []*raft.Log) []*raft.Log {
	key, boxes := j.keys.KeyForEntries(logs), j.boxes[:0]
	sealed := make([]*raft.Log, len(logs))
	for i, log := range logs {
		stored := *log
		if key != nil {
			boxes = encrypt(&stored, key, boxes)
		}
		addChecksum(&stored)
		sealed[i] = &stored
	}
	if cap(boxes) <= maxBufferKept {
		j.boxes = boxes
	}
	return sealed
}

// appendError classifies a failed append. After running out of space, nothing was stored and a retry may
// succeed. After any other error the disk's content is unknown, so the member stops.
func (j *diskLog) appendError(err error) error {
	switch {
	case errors.Is(err, wal.ErrClosed):
		return err
	case durable.IsDiskFull(err) && !errors.Is(err, errUnknownDurability) && !j.truncated:
		return fmt.Errorf("%w: append to log %s: %w; free space there, and writes resume automatically", datadir.ErrDiskFull, j.path, err)
	}
	err = fmt.Errorf("append to log %s: %w", j.path, err)
	j.fail(err)
	return err
}

// DeleteRange removes entries from the head or the tail. The mark is lowered and synced first, or a crash in
// between would look like corruption.
func (j *diskLog) DeleteRange(min, max uint64) error {
	j.keys.Lock()
	defer j.keys.Unlock()
	j.large.forget(min, max)
	first, err := j.FirstIndex()
	if err != nil {
		return err
	}
	last, err := j.LastIndex()
	if err != nil {
		return err
	}
	switch {
	case max < last:
		return j.compact(min, max)
	case min <= first:
		return j.removeAll(min, max)
	default:
		return j.truncate(min, max)
	}
}

// compact removes entries that a snapshot covers.
func (j *diskLog) compact(min, max uint64) error {
	failpoint.Hit("replica/cut/begin")
	err := j.WAL.DeleteRange(min, max)
	failpoint.Hit("replica/cut/done")
	return err
}

// removeAll removes all entries, as when a leader's snapshot replaces them.
func (j *diskLog) removeAll(min, max uint64) error {
	failpoint.Hit("replica/empty/begin")
	if err := j.mark.set(0, true); err != nil {
		return err
	}
	failpoint.Hit("replica/empty/marked")
	err := j.failOnRemoveError(j.WAL.DeleteRange(min, max))
	failpoint.Hit("replica/empty/done")
	return err
}

// failOnRemoveError stops the member if removing the tail failed. raft-wal may have recorded the removal on
// disk but kept the entries in memory, and entries appended after them would be lost at the next start.
func (j *diskLog) failOnRemoveError(err error) error {
	if err != nil && !errors.Is(err, wal.ErrClosed) {
		err = fmt.Errorf("remove entries from log %s: %w", j.path, err)
		j.fail(err)
	}
	return err
}

// discardIfBehind empties the log if the snapshot is ahead of it. A process may crash after installing a
// leader's snapshot and before emptying the log. Raft would then append after the snapshot, and the log
// rejects gaps.
func (j *diskLog) discardIfBehind(snapshot uint64) error {
	first, err := j.FirstIndex()
	if err != nil {
		return err
	}
	last, err := j.LastIndex()
	if err != nil || last == 0 || last >= snapshot {
		return err
	}
	return j.removeAll(first, last)
}

// truncate removes uncommitted entries that conflict with the leader's log.
func (j *diskLog) truncate(min, max uint64) error {
	failpoint.Hit("replica/conflict/begin")
	if err := j.mark.set(min-1, true); err != nil {
		return err
	}
	failpoint.Hit("replica/conflict/marked")
	j.truncated = true
	err := j.failOnRemoveError(j.WAL.DeleteRange(min, max))
	failpoint.Hit("replica/conflict/done")
	return err
}
