package directory

import (
	"crypto/rand"
	"errors"
	"fmt"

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
