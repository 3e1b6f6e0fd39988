package directory

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/durable"
)

// Staging returns an unused path for Prepare. If the agent is killed, the next agent deletes what is there.
func (d Driver) Staging() string { return d.Path(creatingPrefix + rand.Text()) }

// Exchange atomically and durably swaps a volume's directory with a synced directory from Staging, which then has
// the volume's former data. No pod may be using the volume.
func (d Driver) Exchange(dir, handle string) error {
	if err := CheckHandle(handle); err != nil {
		return err
	}
	path := d.Path(handle)
	err := unix.Renameat2(unix.AT_FDCWD, dir, unix.AT_FDCWD, path, unix.RENAME_EXCHANGE)
	if errors.Is(err, unix.EINVAL) { // ZFS before 2.2 cannot exchange.
		if err = d.Install(dir, handle); errors.Is(err, ErrHasData) {
			return fmt.Errorf("the file system of %s cannot replace a directory atomically: use a new PVC", d.Dir)
		}
		return err
	}
	if err != nil {
		return fmt.Errorf("replace volume %s: %w", path, err)
	}
	return durable.SyncDir(d.Dir)
}

// SyncNames makes an Exchange durable whose caller was killed.
func (d Driver) SyncNames() error { return durable.SyncDir(d.Dir) }

// CanExchange reports whether Exchange works for a volume that has data. It is true if the disk is too full to find out.
func (d Driver) CanExchange() bool {
	a, b := d.Staging(), d.Staging()
	defer func() { _ = errors.Join(os.Remove(a), os.Remove(b)) }() // The next agent deletes what is left.
	if errors.Join(os.Mkdir(a, 0o700), os.Mkdir(b, 0o700)) != nil {
		return true
	}
	return !errors.Is(unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.RENAME_EXCHANGE), unix.EINVAL)
}

// Identity identifies a volume's directory, also after a rename or a reboot. It includes the birth time, because btrfs gives
// all subvolumes one inode number.
func (d Driver) Identity(handle string) (string, error) {
	var stat unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, d.Path(handle), unix.AT_SYMLINK_NOFOLLOW, unix.STATX_INO|unix.STATX_BTIME, &stat); err != nil {
		return "", &os.PathError{Op: "stat", Path: d.Path(handle), Err: err}
	}
	return fmt.Sprintf("%d/%d.%09d", stat.Ino, stat.Btime.Sec, stat.Btime.Nsec), nil
}
