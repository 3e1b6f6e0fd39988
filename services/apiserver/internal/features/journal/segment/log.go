// Package segment stores the journal's records in encrypted files, ordered by revision. Each file covers a
// range of revisions, so a range that no file covers is a gap. See ../DESIGN.md.
package segment

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

// maxCompression limits a file's uncompressed size to this multiple of Config.FileSize.
const maxCompression = 4

// Config is what Open needs.
type Config struct {
	// Dir belongs to the log alone.
	Dir string
	// Keys must have a current key before anything is written.
	Keys *keyring.Ring
	// FileSize is the size at which a file is complete, in bytes.
	FileSize int64
	Logger   *slog.Logger
}

// file is one segment file. All its frames have the same key.
type file struct {
	Summary
	key  keyring.ID
	size int64
	// complete is set if the file ends with its summary, and is durable.
	complete bool
}

// Log is a sequence of segment files. It is not safe for concurrent use.
type Log struct {
	config Config
	files  []*file // ordered by revision, without overlaps

	pending builder      // not yet written
	out     *os.File     // the last of files; nil if the next block starts a file
	key     *keyring.Key // of out
	frame   []byte       // reused buffer

	failing   bool // the last write failed
	shrinking bool // see Log.excess
}

func (l *Log) path(after uint64) string {
	return filepath.Join(l.config.Dir, fmt.Sprintf("%016x.segment", after))
}

// SetFileSize changes Config.FileSize.
func (l *Log) SetFileSize(size int64) { l.config.FileSize = size }

// Through returns the last revision that was covered or skipped.
func (l *Log) Through() uint64 { return l.pending.Through }

// Add copies a record, whose revision Cover must then report.
func (l *Log) Add(r *historyv1.Record) { l.pending.add(r) }

// Cover reports that all records up to a revision have been added, the last at the given time.
func (l *Log) Cover(revision uint64, time int64) {
	l.pending.cover(revision, time, time)
	if len(l.pending.records) >= min(blockSize, int(l.config.FileSize)) {
		l.Flush()
	}
}

// SetErased declares that the records that are added from now on exclude what was forgotten up to a revision.
func (l *Log) SetErased(revision uint64) {
	if len(l.pending.records) > 0 {
		l.Flush()
	}
	l.pending.Erased = revision
}

// Skip leaves a gap up to a revision, which ends at about the given time.
func (l *Log) Skip(revision uint64, time int64) {
	l.Flush()
	l.pending.After = revision
	l.pending.cover(revision, time, time)
}

// Pending returns the number of covered revisions that are not yet written, and whether they have records.
func (l *Log) Pending() (revisions uint64, records bool) {
	return l.pending.Through - l.pending.After, len(l.pending.records) > 0
}

// Flush writes the pending records without syncing them. If that fails, they become a gap.
func (l *Log) Flush() {
	if l.pending.Through == l.pending.After {
		return
	}
	err := l.write()
	if err != nil {
		_ = l.release() // The file is repaired later.
		if !l.failing {
			l.config.Logger.Warn("writing the change journal failed; the history will have a gap", "path", l.config.Dir, "error", err)
		}
	}
	l.failing = err != nil
	l.pending.next()
}

func (l *Log) write() error {
	if l.out != nil {
		f := l.files[len(l.files)-1]
		if f.Through != l.pending.After || f.size >= l.config.FileSize || f.Size() >= maxCompression*l.config.FileSize {
			if err := l.complete(f); err != nil {
				return err
			}
		}
	}
	if l.out == nil {
		return l.create()
	}
	f := l.files[len(l.files)-1]
	l.frame = l.pending.appendFrame(l.frame[:0], l.key, false)
	if _, err := l.out.Write(l.frame); err != nil {
		return err
	}
	f.extend(&l.pending.Summary)
	f.size += int64(len(l.frame))
	return nil
}

// create starts a file with the pending block.
func (l *Log) create() (err error) {
	if err := os.MkdirAll(l.config.Dir, 0o700); err != nil {
		return err
	}
	path := l.path(l.pending.After)
	if l.out, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600); err != nil {
		return err
	}
	l.key = l.config.Keys.Current()
	l.frame = l.pending.appendFrame(append(l.frame[:0], magic...), l.key, false)
	if _, err := l.out.Write(l.frame); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	l.files = append(l.files, &file{Summary: l.pending.Summary, key: l.key.ID, size: int64(len(l.frame))})
	return nil
}

// complete ends the open file with its summary, so that Open need not read the rest.
func (l *Log) complete(f *file) error {
	if err := l.out.Sync(); err != nil { // first, so that an intact summary implies an intact file
		return err
	}
	last := appendLast(nil, &f.Summary, l.key)
	if _, err := l.out.Write(last); err != nil {
		return err
	}
	f.size, f.complete = f.size+int64(len(last)), true
	return l.release()
}

// release closes the open file, if there is one.
func (l *Log) release() error {
	out := l.out
	l.out = nil
	if out == nil {
		return nil
	}
	return out.Close()
}

// Trim frees the buffers of a busy period.
func (l *Log) Trim() {
	if len(l.pending.records) == 0 {
		l.pending.records, l.pending.packed, l.frame = nil, nil, nil
	}
}

// Sync makes everything durable that was covered so far.
func (l *Log) Sync() error {
	l.Flush()
	if len(l.files) == 0 {
		return nil
	}
	var errs []error
	for _, f := range l.files {
		if !f.complete {
			errs = append(errs, durable.SyncDir(l.path(f.After))) // syncs any path
		}
	}
	return errors.Join(append(errs, durable.SyncDir(l.config.Dir), durable.SyncDir(filepath.Dir(l.config.Dir)))...)
}

// Close writes the pending records and closes the open file.
func (l *Log) Close() error {
	l.Flush()
	return l.release()
}

// Size returns the size of all files, in bytes.
func (l *Log) Size() (size int64) {
	for _, f := range l.files {
		size += f.size
	}
	return size
}
