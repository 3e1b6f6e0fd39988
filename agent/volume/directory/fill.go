package directory

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/btrfs"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// ErrHasData means that a volume was not filled, because it already has data on this node.
var ErrHasData = errors.New("the volume already has data")

// Fill creates a volume with the content that fill writes to an empty directory. The volume appears only once
// it is complete and durable. If the volume has data, the error is ErrHasData. An empty volume is replaced, so
// no pod may be using it.
func (d Driver) Fill(handle string, size int64, fill func(dir string) error) error {
	if err := d.checkEmpty(handle); err != nil {
		return err
	}
	tmp := d.Path(creatingPrefix + rand.Text())
	err := d.Prepare(tmp, size)
	if err == nil {
		err = fill(tmp)
	}
	if err == nil {
		err = d.Install(tmp, handle)
	}
	if err != nil {
		return errors.Join(err, Remove(tmp))
	}
	return nil
}

// Resume is like Fill, but keeps the directory after an error for which isTemporary is true. The next call for the volume
// passes that directory to fill, unless RemoveInterrupted has deleted it. Calls for one volume must not overlap.
func (d Driver) Resume(handle string, size int64, fill func(dir string) error, isTemporary func(error) bool) error {
	if err := d.checkEmpty(handle); err != nil {
		return err
	}
	tmp := d.Path(resumablePrefix + handle)
	_, err := os.Lstat(tmp)
	if errors.Is(err, os.ErrNotExist) {
		err = d.Prepare(tmp, size)
	} else {
		_ = limit(tmp, size) // As in Prepare. The volume may have been expanded.
	}
	if err == nil {
		err = fill(tmp)
		if err != nil && isTemporary(err) {
			return err
		}
	}
	if err == nil {
		err = d.Install(tmp, handle)
	}
	if err != nil {
		return errors.Join(err, Remove(tmp))
	}
	return nil
}

// RemoveInterrupted deletes the directories that Resume has kept. It must not run concurrently with Resume.
func (d Driver) RemoveInterrupted() error { return d.forEach(resumablePrefix, Remove) }

func (d Driver) checkEmpty(handle string) error {
	if err := CheckHandle(handle); err != nil {
		return err
	}
	has, err := d.HasData(handle)
	if err == nil && has {
		return ErrHasData
	}
	return err
}

// HasData reports whether a volume has a directory that is not empty.
func (d Driver) HasData(handle string) (bool, error) {
	dir, err := os.Open(d.Path(handle))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(1)
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return len(names) > 0, err
}

// Prepare creates an empty directory that Install can turn into a volume: a subvolume on btrfs, and with a
// quota of size bytes where possible. dir must not exist, and must be in or below a dot entry of d.Dir.
func (d Driver) Prepare(dir string, size int64) error {
	if err := os.MkdirAll(d.Dir, 0o711); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return err
	}
	// Without the permission to create a subvolume, snapshots are copied.
	if !btrfs.Holds(d.Dir) || btrfs.Create(dir) != nil {
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
	}
	// A volume without a limit is better than none. Enforced reports the problem.
	_ = limit(dir, size)
	return os.Chmod(dir, 0o777) // Non-root containers must be able to write.
}

// Install syncs a directory from Prepare, and atomically and durably makes it the volume. If the volume has
// data, the error is ErrHasData and dir stays. An empty volume is replaced, so no pod may be using it.
func (d Driver) Install(dir, handle string) error {
	if err := CheckHandle(handle); err != nil {
		return err
	}
	if err := Sync(dir); err != nil {
		return err
	}
	path := d.Path(handle)
	// The system calls fail if the directory has entries. A rename alone cannot replace a subvolume.
	err := unix.Rmdir(path)
	if err == nil || errors.Is(err, unix.ENOENT) {
		err = unix.Rename(dir, path)
	}
	if errors.Is(err, os.ErrExist) {
		return ErrHasData
	}
	if err != nil {
		return fmt.Errorf("install volume %s: %w", path, err)
	}
	return errors.Join(durable.SyncDir(d.Dir), durable.SyncDir(filepath.Dir(dir)))
}

// Sync makes a tree durable, by syncing its file system.
func Sync(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return os.NewSyscallError("syncfs", unix.Syncfs(int(f.Fd())))
}

// Remove deletes a directory or a subvolume with its content. It succeeds if there is none.
func Remove(dir string) error {
	if btrfs.IsSubvolume(dir) && btrfs.Delete(dir) == nil {
		return nil
	}
	return safedir.Remove(dir)
}

// Discard hands a directory on the volumes' file system to FinishDeletions. It succeeds if there is none.
func (d Driver) Discard(dir string) error {
	if err := durable.RenameNoSync(dir, d.Path(deletingPrefix+rand.Text())); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
