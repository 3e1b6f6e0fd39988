package journal

import (
	"context"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal/segment"
)

const (
	day = 24 * time.Hour
	// maxDays is less than the lifetime of a tombstone, so that no record outlives its tombstone.
	maxDays    = 365
	maxSizeMiB = 64 << 10
	// maxFileSize bounds the memory and the time of reading or rewriting one file, in bytes.
	maxFileSize = 4 << 20
)

// Settings are the retention limits. The zero value disables the journal.
type Settings struct {
	// Days is how long records are kept.
	Days int
	// SizeMiB limits the files on each server.
	SizeMiB int
}

// Enabled reports whether anything is recorded.
func (s Settings) Enabled() bool { return s.Days > 0 && s.SizeMiB > 0 }

// Validate returns an error that names the invalid flag.
func (s Settings) Validate() error {
	if s.Days < 0 || s.Days > maxDays {
		return badflag.Errorf("history-days", "--history-days must be between 0 and %d, not %d", maxDays, s.Days)
	}
	if s.SizeMiB < 0 || s.SizeMiB > maxSizeMiB {
		return badflag.Errorf("history-size", "--history-size must be between 0 and %d MiB, not %d", maxSizeMiB, s.SizeMiB)
	}
	return nil
}

func (s Settings) size() int64 { return int64(s.SizeMiB) << 20 }

// fileSize returns the size of a file under a limit. An eviction then mostly deletes files, and rewrites little.
func fileSize(limit int64) int64 { return min(maxFileSize, limit/32) }

func (s Settings) period() time.Duration { return time.Duration(s.Days) * day }

// retainedSince returns the time before which queries omit records, in Unix nanoseconds.
func (j *Journal) retainedSince() int64 {
	period := j.config.period()
	return j.clock.Now(period).Add(-period).UnixNano()
}

// limit returns the size that the files may have now, given their current size.
func (j *Journal) limit(size int64) int64 {
	free, total, err := j.config.Disk()
	if err != nil {
		return j.config.size()
	}
	return min(j.config.size(), j.config.Eviction.ChangeHistoryLimit(size, free, total))
}

func diskOf(dir string) (free, total int64, err error) {
	var stat unix.Statfs_t
	err = unix.Statfs(filepath.Dir(dir), &stat)
	return int64(stat.Bavail * uint64(stat.Bsize)), int64(stat.Blocks * uint64(stat.Bsize)), err
}

// tidy rewrites files until all have the current key and only the records to keep. It records new events in
// between, so that it does not fall out of the state's window.
func (j *Journal) tidy(ctx context.Context) error {
	for more := true; ; {
		err := j.locked(func() (err error) {
			limit := j.limit(j.log.Size())
			j.log.SetFileSize(fileSize(limit))
			more, err = j.log.Tidy(segment.Policy{
				Cutoff: j.clock.Cutoff(j.config.period()).UnixNano(), Limit: limit,
				Erased: j.tombstones.Last, ErasedIn: j.tombstones.LastIn, Forgotten: j.tombstones.Cover,
			})
			return err
		})
		if err != nil || !more {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		_ = j.record() // Run fills a gap.
	}
}
