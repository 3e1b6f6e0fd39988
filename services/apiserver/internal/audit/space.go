package audit

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/model/diskpolicy"
)

// giveWay deletes the oldest rotated files while their disk is nearly full, because a full disk would stop the cluster
// and its audit log too.
func (f *expiringFile) giveWay() error {
	rotated, err := f.rotated()
	if err != nil {
		return err
	}
	for _, file := range rotated[:max(0, len(rotated)-diskpolicy.AuditFilesKept)] {
		var disk unix.Statfs_t
		if err := unix.Statfs(filepath.Dir(f.Filename), &disk); err != nil {
			return err
		}
		capacity := int64((disk.Blocks - disk.Bfree + disk.Bavail) * uint64(disk.Bsize))
		if int64(disk.Bavail*uint64(disk.Bsize)) >= f.eviction.AuditFloor(capacity) {
			break
		}
		f.logger.Warn("the disk is nearly full; deleting the oldest audit log file: set audit-log-maxbackup or audit-log-maxage", "path", file.path)
		err = errors.Join(err, os.Remove(file.path))
	}
	return err
}
