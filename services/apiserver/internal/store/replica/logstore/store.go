// Package logstore implements raft.LogStore and raft.StableStore on raft-wal. It adds checksums, encryption
// at rest, detection of a lost tail, and asynchronous appends on the leader. See DESIGN.md.
package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

// maxVerifiers limits the goroutines that read the log at startup.
const maxVerifiers = 4

// Config is what Open needs.
type Config struct {
	// Dir is the data directory, already locked and claimed.
	Dir string
	// Keys encrypt the entries.
	Keys *datadir.KeyManager
	// SnapshotIndex is the last index in the newest snapshot, or 0.
	SnapshotIndex uint64
	Logger        hclog.Logger
	// Fail stops the member. It is called when the log can no longer be trusted.
	Fail func(error)
}

// Store is the Raft log. Calls pass through lazyLog, asyncLog, cachedLog and diskLog, in that order.
type Store struct {
	lazyLog
	// Stable holds Raft's term and vote.
	Stable raft.StableStore

	stall   *stall
	disk    *diskLog // nil in memory
	reserve *reserve // nil in memory
	closers []io.Closer
}

// NewMemory returns a store that keeps nothing on disk.
func NewMemory() *Store {
	memory := raft.NewInmemStore()
	return &Store{lazyLog: lazyLog{newAsyncLog(memoryLog{memory}), &largeEntries{}}, Stable: memory, stall: newStall()}
}

// memoryLog is a log in memory, which may have gaps.
type memoryLog struct{ *raft.InmemStore }

// IsMonotonic reports that the log allows gaps.
func (memoryLog) IsMonotonic() bool { return false }

// Open opens or creates the log, and verifies every entry.
func Open(config Config) (*Store, error) {
	s := &Store{}
	if err := s.open(config); err != nil {
		_ = s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Store) open(config Config) error {
	dir, snapshot := config.Dir, config.SnapshotIndex
	path := filepath.Join(dir, datadir.LogDir)
	if err := os.MkdirAll(path, 0o700); err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	segments, err := filepath.Glob(filepath.Join(path, "*.wal"))
	if err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	mark, reached, begun, err := openMark(filepath.Join(dir, datadir.MarkFile))
	if err != nil {
		return datadir.Damaged(filepath.Join(dir, datadir.MarkFile), err)
	}
	s.closers = append(s.closers, closer(mark.close))
	if begun || len(segments) > 0 || snapshot > 0 {
		if err := checkDatabase(path); err != nil {
			return datadir.Damaged(path, err)
		}
	}
	s.reserve = newReserve(path)
	if err := s.reserve.recover(); err != nil {
		config.Logger.Warn("preparing the spare log segment failed", "error", err)
	}
	codec, filer := &logCodec{}, &sealingFiler{SegmentFiler: newSegments(s.reserve), reserve: s.reserve}
	log, database, err := openWAL(path, config.Logger, codec, filer)
	if err != nil {
		if datadir.IsHostError(err) {
			return fmt.Errorf("open log %s: %w", path, err)
		}
		return datadir.Damaged(path, err)
	}
	s.closers = append(s.closers, database, log)
	preallocate(filepath.Join(path, metadb.FileName))
	s.stall = newStall()
	j := &diskLog{WAL: log, codec: codec, segments: filer, keys: config.Keys, stall: s.stall, mark: mark, path: path, large: &largeEntries{}, fail: config.Fail}
	s.disk, s.lazyLog, s.Stable = j, lazyLog{newAsyncLog(&cachedLog{backend: j}), j.large}, checksumStore{log}
	s.closers = append(s.closers, closer(s.StopWrites))
	failpoint.Hit("replica/start/log-opened")
	if err := verify(j, s.Stable, snapshot, reached); err != nil {
		return datadir.Damaged(path, err)
	}
	failpoint.Hit("replica/start/log-read")
	if err := j.discardIfBehind(snapshot); err != nil {
		return fmt.Errorf("open log %s: %w", path, err)
	}
	if !begun {
		// From now on this member may vote, and must remember that even after a power loss.
		for _, made := range []string{dir, filepath.Dir(dir)} {
			if err := durable.SyncDir(made); err != nil {
				return fmt.Errorf("create data directory: %w", err)
			}
		}
		if err := mark.set(0, true); err != nil {
			return err
		}
		failpoint.Hit("replica/start/begun")
	}
	return nil
}

// Close waits for pending writes and closes the files.
func (s *Store) Close() error {
	var errs []error
	for _, closer := range slices.Backward(s.closers) {
		errs = append(errs, closer.Close())
	}
	s.closers = nil
	return errors.Join(errs...)
}

// Stalled returns an error while a write to the log is taking too long.
func (s *Store) Stalled() error { return s.stall.err() }

// checkDatabase verifies that a used log still has its metadata database. raft-wal would create a new one,
// losing the term and vote, and delete all segments.
func checkDatabase(path string) error {
	_, err := os.Stat(filepath.Join(path, metadb.FileName))
	return err
}

// openWAL opens raft-wal and converts its panics on corrupt data to errors. The caller closes the database.
func openWAL(path string, logger hclog.Logger, codec *logCodec, filer *sealingFiler) (log *wal.WAL, database *metadb.BoltMetaDB, err error) {
	database = &metadb.BoltMetaDB{}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: panic: %v", datadir.ErrDamaged, p)
		}
		if err != nil {
			_ = database.Close()
		}
	}()
	log, err = wal.Open(path, wal.WithMetaStore(&rolloverDB{BoltMetaDB: database}),
		wal.WithSegmentFiler(filer), wal.WithSegmentSize(segmentSize()), wal.WithLogger(logger), wal.WithCodec(codec))
	return log, database, err
}

// verify reads every entry, and checks that none is missing between the snapshot and the log, or before the
// mark.
func verify(j *diskLog, values raft.StableStore, snapshot, reached uint64) error {
	first, err := j.FirstIndex()
	if err != nil {
		return err
	}
	last, err := j.LastIndex()
	if err != nil {
		return err
	}
	if last > 0 {
		if err := verifyEntries(j, first, last); err != nil {
			return err
		}
		if first > snapshot+1 {
			return fmt.Errorf("%w: entries %d to %d are in neither log nor snapshot", datadir.ErrDamaged, snapshot+1, first-1)
		}
	}
	if reached > last {
		return fmt.Errorf("%w: the log ends at entry %d but had reached %d", datadir.ErrDamaged, last, reached)
	}
	for _, key := range []string{TermKey, VoteKey, CandidateKey} {
		if _, err := values.Get([]byte(key)); err != nil {
			return err
		}
	}
	return nil
}

// verifyEntries reads a range of entries on several cores, and returns the error of the first bad entry.
func verifyEntries(j *diskLog, first, last uint64) error {
	errs := make([]error, min(runtime.GOMAXPROCS(0), maxVerifiers))
	share := (last-first)/uint64(len(errs)) + 1
	var readers sync.WaitGroup
	for i := range errs {
		readers.Go(func() {
			from := first + uint64(i)*share
			for index := from; index < from+share && index <= last; index++ {
				var entry raft.Log
				errs[i] = j.read(index, &entry)
				if errs[i] != nil {
					return
				}
				j.large.note(&entry)
			}
		})
	}
	readers.Wait()
	return cmp.Or(errs...)
}

// closer makes a function an io.Closer.
type closer func() error

// Close calls the function.
func (c closer) Close() error { return c() }
