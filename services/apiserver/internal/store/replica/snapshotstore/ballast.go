package snapshotstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

const (
	// ballastMargin covers what the state may grow on a full disk, and the outcomes of recent transactions.
	ballastMargin = 8 << 20
	// ballastStep is how much is allocated at a time, because a failed allocation may allocate nothing.
	ballastStep = 1 << 20
)

// ballastPath returns the file that holds the disk space for the next snapshot. Without a snapshot, the log cannot be compacted.
func (s *Store) ballastPath() string { return filepath.Join(filepath.Dir(s.dir), datadir.BallastFile) }

// ballastSize returns how much space the next snapshot may need.
func (s *Store) ballastSize() int64 { return s.newestSize.Load()*5/4 + ballastMargin }

// Refill gives the ballast the size of the next snapshot, if that takes at most the given bytes of disk space.
func (s *Store) Refill(bytes int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	missing := s.ballastSize()
	if info, err := os.Stat(s.ballastPath()); err == nil {
		missing -= info.Size()
	}
	if s.writing > 0 || missing > bytes {
		return nil
	}
	// The ballast shrinks only by a large amount, so that it does not change with every snapshot.
	if missing <= 0 && -missing < ballastMargin {
		return nil
	}
	if err := s.allocateBallast(); err != nil {
		return fmt.Errorf("reserve disk space for snapshots: %w", err)
	}
	return nil
}

// allocateBallast resizes the ballast. On a full disk, the ballast keeps as much as it got.
func (s *Store) allocateBallast() error {
	file, err := os.OpenFile(s.ballastPath(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	size := s.ballastSize()
	if info.Size() > size {
		return file.Truncate(size)
	}
	for at := info.Size(); at < size; at += ballastStep {
		if err := fallocate(file, at, min(ballastStep, size-at)); err != nil {
			return err
		}
	}
	return nil
}

// borrow frees the ballast and the older snapshot if the disk may be too full for a new snapshot, and reports whether it did.
func (s *Store) borrow() bool {
	free, err := datadir.FreeBytes(s.dir)
	if err != nil || int64(free) >= s.ballastSize() {
		return false
	}
	s.reap(1)
	err = os.Truncate(s.ballastPath(), 0)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.logger.Warn("releasing the disk space that is reserved for snapshots failed", "error", err)
	}
	return true
}

// repay takes back the space that borrow has freed, before other programs use it.
func (s *Store) repay() {
	s.reap(1)
	s.restoreBallast()
}

// wasBorrowed reports whether the ballast is empty, as after a crash between borrow and repay.
func (s *Store) wasBorrowed() bool {
	info, err := os.Stat(s.ballastPath())
	return err == nil && info.Size() == 0
}

// restoreBallast allocates the ballast, however little space that leaves.
func (s *Store) restoreBallast() {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.allocateBallast()
	if err != nil && !durable.IsDiskFull(err) {
		s.logger.Warn("reserving disk space for snapshots failed", "error", err)
	}
}
