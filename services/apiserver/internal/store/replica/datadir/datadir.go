// Package datadir manages the data directory of a Raft member: its layout, lock, identity file and
// encryption keys, and the errors that report damaged data. The log store and the snapshot store share it.
package datadir

import (
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

// Names within the data directory.
const (
	IdentityFile = "member.json"
	keysFile     = "keys.json"
	lockFile     = "lock"
	MarkFile     = "log.mark"
	LogDir       = "log"
	SnapshotsDir = "snapshots"
	BallastFile  = "snapshots.ballast"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Config describes a data directory and the member that opens it.
type Config struct {
	Dir string
	// ID and ClusterID must match the identity file of an existing directory.
	ID, ClusterID string
	// Epoch is recorded in a new directory.
	Epoch uint64
	// Supports is the highest feature level that the member can read.
	Supports uint32
	// KeyFiles wrap the encryption keys.
	KeyFiles keyring.Files
	Logger   *slog.Logger
}

// LockPath returns the file that a running member locks in its data directory.
func LockPath(dir string) string { return filepath.Join(dir, lockFile) }

// FreeBytes returns the space available on a directory's file system.
func FreeBytes(dir string) (uint64, error) {
	var stat syscall.Statfs_t
	if err := syscall.Statfs(dir, &stat); err != nil {
		return 0, fmt.Errorf("check free disk space of %s: %w", dir, err)
	}
	return stat.Bavail * uint64(stat.Bsize), nil
}

// Lock locks the data directory until the file is closed or the process exits.
func Lock(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock data directory: %w", err)
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = file.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("%w by another process: %s: is this server already running? `fuser %s` names the process", ErrInUse, filepath.Dir(path), path)
		}
		return nil, fmt.Errorf("lock data directory %s: %w", path, err)
	}
	return file, nil
}
