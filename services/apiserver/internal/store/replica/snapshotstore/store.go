// Package snapshotstore implements raft.SnapshotStore with checksums, encryption at rest and crash-safe
// replacement. Package snapshotfile defines the format of the state in a snapshot. See DESIGN.md.
package snapshotstore

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

// Names within a snapshot's directory, which is named after the snapshot's ID.
const (
	metaFile  = "meta.json"
	stateFile = "state.snap"
	tmpSuffix = ".tmp" // suffix of a directory that is being written
)

// snapshotsKept is how many snapshots stay on disk.
const snapshotsKept = 2

// Store keeps each of a member's snapshots in a directory. Unlike raft.FileSnapshotStore, it verifies the
// metadata, never falls back to an older snapshot, and removes unfinished ones.
type Store struct {
	dir    string
	keys   *datadir.KeyManager
	logger *slog.Logger
	fail   func(error) // called when corruption is found after startup
	// newestSize is the size of the newest snapshot, in bytes.
	newestSize atomic.Int64

	mu      sync.Mutex
	checked string // snapshot that the next Open need not verify
	writing int    // snapshots being written
}

// Open removes unfinished snapshots and verifies the newest one.
func Open(dir string, keys *datadir.KeyManager, logger *slog.Logger, fail func(error)) (*Store, error) {
	s := &Store{dir: dir, keys: keys, logger: logger, fail: fail}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	if err := s.removeUnfinished(); err != nil {
		return nil, err
	}
	all, err := s.all()
	if len(all) > 0 {
		s.newestSize.Store(all[0].Size)
	}
	if s.wasBorrowed() {
		s.restoreBallast()
	}
	if err != nil || len(all) == 0 {
		return s, err
	}
	body, err := s.verified(all[0].ID)
	if err != nil {
		return nil, err
	}
	s.checked = all[0].ID
	failpoint.Hit("replica/start/snapshot-verified")
	return s, body.Close()
}

// removeUnfinished removes temporary directories. No snapshot may be in progress.
func (s *Store) removeUnfinished() error {
	present, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	for _, entry := range present {
		if path := filepath.Join(s.dir, entry.Name()); strings.HasSuffix(path, tmpSuffix) {
			s.logger.Info("removing unfinished snapshot", "path", path)
			failpoint.Hit("replica/start/sweep")
			if err := os.RemoveAll(path); err != nil {
				return fmt.Errorf("remove unfinished snapshot: %w", err)
			}
		}
	}
	return nil
}

// all returns the metadata of the finished snapshots, newest first.
func (s *Store) all() ([]*raft.SnapshotMeta, error) {
	present, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	var all []*raft.SnapshotMeta
	for _, entry := range present {
		if !entry.IsDir() || strings.HasSuffix(entry.Name(), tmpSuffix) {
			continue
		}
		meta, err := readMeta(filepath.Join(s.dir, entry.Name()))
		switch {
		case err == nil:
			all = append(all, meta)
		case !s.reaped(entry.Name()):
			return nil, err
		}
	}
	slices.SortFunc(all, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return all, nil
}

// List returns only the newest snapshot. Raft would fall back to an older one if a restore failed, and miss
// the entries in between.
func (s *Store) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.all()
	return all[:min(len(all), 1)], err
}

// Open returns a verified snapshot to send or restore. Corruption stops the member, as in the log.
func (s *Store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	open := s.verified
	if s.checked == id {
		open, s.checked = s.open, ""
	}
	s.mu.Unlock()
	meta, err := readMeta(filepath.Join(s.dir, id))
	var body *body
	if err == nil {
		body, err = open(id)
	}
	switch {
	case err == nil:
		return meta, body, nil
	case s.reaped(id):
		return nil, nil, fmt.Errorf("open snapshot %s: it was replaced by a newer snapshot", id)
	case errors.Is(err, datadir.ErrDamaged):
		s.fail(err)
	}
	return nil, nil, err
}

// reaped reports whether a snapshot has been removed concurrently, for example because a newer one finished.
func (s *Store) reaped(id string) bool {
	_, err := os.Stat(filepath.Join(s.dir, id))
	return errors.Is(err, fs.ErrNotExist)
}

// Create starts a snapshot, either of the local state or received from the leader.
func (s *Store) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	id := fmt.Sprintf("%d-%d-%d", term, index, time.Now().UnixMilli())
	k := &sink{
		store: s,
		dir:   filepath.Join(s.dir, id+tmpSuffix),
		meta: raft.SnapshotMeta{
			Version: version, ID: id, Index: index, Term: term, Configuration: members, ConfigurationIndex: membersIndex,
		},
	}
	failpoint.Hit("replica/snapshot/create")
	s.count(1)
	k.borrowed = s.borrow()
	err := os.MkdirAll(k.dir, 0o700)
	if err == nil {
		k.file, err = os.OpenFile(filepath.Join(k.dir, stateFile), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	}
	if err != nil {
		_ = os.RemoveAll(k.dir)
		k.end()
		return nil, fmt.Errorf("create snapshot: %w", err)
	}
	failpoint.Hit("replica/snapshot/created")
	k.cipher = &encrypter{keys: s.keys, to: k.file, name: id}
	k.buffer = bufio.NewWriterSize(k.cipher, 256<<10)
	return k, nil
}

// reap removes all but the newest snapshots. The newest is already durable, so a failure is harmless.
func (s *Store) reap(kept int) {
	all, err := s.all()
	for _, old := range all[min(len(all), kept):] {
		err = errors.Join(err, s.remove(old.ID))
	}
	if err != nil {
		s.logger.Warn("removing old snapshots failed", "error", err)
	}
}

// remove deletes a snapshot. It renames the directory first, so that an interrupted removal does not look
// like corruption.
func (s *Store) remove(id string) error {
	path := filepath.Join(s.dir, id)
	failpoint.Hit("replica/snapshot/retire")
	if err := durable.RenameNoSync(path, path+tmpSuffix); err != nil {
		return err
	}
	failpoint.Hit("replica/snapshot/retired")
	// Sync the rename before deleting the files, or a power loss could leave an empty directory under the old
	// name.
	if err := durable.SyncDir(s.dir); err != nil {
		return err
	}
	return os.RemoveAll(path + tmpSuffix)
}
