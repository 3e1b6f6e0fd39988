package replica

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/logstore"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/snapshotstore"
)

// storage is where a member keeps its log and snapshots.
type storage struct {
	logs      *logstore.Store
	stable    raft.StableStore
	snapshots raft.SnapshotStore
	// requireLevel records that data stored from now on needs a feature level.
	requireLevel func(level uint32, version string) error
	// keys and files are nil in memory.
	keys    *datadir.KeyManager
	files   *snapshotstore.Store
	closers []io.Closer
}

func memoryStorage() *storage {
	logs := logstore.NewMemory()
	return &storage{
		logs: logs, stable: logs.Stable, snapshots: raft.NewInmemSnapshotStore(),
		requireLevel: func(uint32, string) error { return nil },
	}
}

// openStorage opens or creates the data directory, and reads all of it to find corruption at startup.
func openStorage(config Config, fail func(error)) (opened *storage, err error) {
	dir, logger := config.Dir, newRaftLogger(config.Logger)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open data directory: %w", err)
	}
	s := &storage{}
	defer func() {
		if err != nil {
			_ = s.close()
		}
	}()
	lock, err := datadir.Lock(LockPath(dir))
	if err != nil {
		return nil, err
	}
	s.closers = append(s.closers, lock)
	failpoint.Hit("replica/start/locked")
	own := datadir.Config{
		Dir: dir, ID: config.ID, ClusterID: config.ClusterID, Epoch: config.Epoch,
		Supports: config.supports(), KeyFiles: config.KeyFiles, Logger: config.Logger,
	}
	if err := datadir.Claim(own); err != nil {
		return nil, err
	}
	failpoint.Hit("replica/start/identified")
	if s.keys, err = datadir.OpenKeys(own); err != nil {
		return nil, err
	}
	s.requireLevel, s.closers = s.keys.RequireLevel, append(s.closers, s.keys)
	last, err := s.openSnapshots(config, fail)
	if err != nil {
		return nil, err
	}
	s.logs, err = logstore.Open(logstore.Config{Dir: dir, Keys: s.keys, SnapshotIndex: last, Logger: logger, Fail: fail})
	if err != nil {
		return nil, err
	}
	s.stable, s.closers = s.logs.Stable, append(s.closers, s.logs)
	unwritten, err := s.hasNoCommands()
	if err != nil {
		return nil, fmt.Errorf("read log: %w", err)
	}
	s.keys.SetPlaintext(!unwritten)
	return s, nil
}

func (s *storage) close() error {
	var errs []error
	for _, closer := range slices.Backward(s.closers) {
		errs = append(errs, closer.Close())
	}
	s.closers = nil
	return errors.Join(errs...)
}

// openSnapshots opens the snapshot store and returns the last index in the newest snapshot.
func (s *storage) openSnapshots(config Config, fail func(error)) (uint64, error) {
	store, err := snapshotstore.Open(filepath.Join(config.Dir, datadir.SnapshotsDir), s.keys, config.Logger, fail)
	if err != nil {
		return 0, err
	}
	s.snapshots, s.files = store, store
	newest, err := store.List()
	if err != nil || len(newest) == 0 {
		return 0, err
	}
	return newest[0].Index, nil
}

// LockPath returns the file that a running member locks in its data directory.
func LockPath(dir string) string { return datadir.LockPath(dir) }
