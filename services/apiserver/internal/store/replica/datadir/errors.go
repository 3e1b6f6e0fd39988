package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"

	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

var (
	// ErrForeignData means that a directory holds the data of another cluster or member.
	ErrForeignData = errors.New("data directory belongs to another")
	// ErrDamaged means that the log or a snapshot is corrupt.
	ErrDamaged = errors.New("data is damaged")
	// ErrInUse means that another process has locked the data directory.
	ErrInUse = errors.New("data directory is in use")
	// ErrDiskFull means that too few members have disk space for a write. The write will not be applied.
	ErrDiskFull = errors.New("disk is full")
	// ErrStopped means that the member has stopped.
	ErrStopped = errors.New("replica is stopped")
)

// Damaged wraps err as ErrDamaged and adds the remedy, unless only a key is missing.
func Damaged(path string, err error) error {
	if errors.Is(err, keyring.ErrKey) {
		return fmt.Errorf("%s: %w", path, err)
	}
	if !errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return fmt.Errorf("%s: %w; if other servers have the data, remove this server (`muster member remove NAME`), move the server's directory (by default /var/lib/muster/server) away and rejoin with a token; otherwise restore the directory from a backup", path, err)
}

// Unreadable reports a file as corrupt, unless a host error prevented reading it.
func Unreadable(path string, err error) error {
	if IsHostError(err) && !errors.Is(err, keyring.ErrKey) {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return Damaged(path, err)
}

// IsHostError reports whether an error comes from the host rather than from the data.
func IsHostError(err error) bool {
	causes := []error{fs.ErrPermission, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}
