package audit

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/musterhq/muster/internal/process/retention"
)

const (
	// rotatedFormat is the time in the name of a file that lumberjack has rotated.
	rotatedFormat = "2006-01-02T15-04-05.000"
	// expiryInterval is how often a log that is being written looks for expired files.
	expiryInterval = time.Hour
	// maxDays keeps the age limit within a time.Duration.
	maxDays = 100 * 365
)

// expiringFile is a rotated log that enforces the age limit itself, because lumberjack would trust the wall clock.
type expiringFile struct {
	*lumberjack.Logger
	maxAge time.Duration // 0 is no limit
	clock  *retention.Clock
	logger *slog.Logger
	// intervals is the number of expiry intervals that had passed at the last write.
	intervals atomic.Int64
}

// Write implements io.Writer.
func (f *expiringFile) Write(line []byte) (int, error) {
	if f.maxAge > 0 {
		if n := int64(f.clock.Uptime() / expiryInterval); f.intervals.Swap(n) != n {
			if err := f.expire(); err != nil {
				f.logger.Warn("deleting expired audit log files failed", "path", f.Filename, "error", err)
			}
		}
	}
	return f.Logger.Write(line)
}

func (f *expiringFile) expire() error {
	dir, name := filepath.Split(f.Filename)
	extension := filepath.Ext(name)
	prefix, cutoff := strings.TrimSuffix(name, extension)+"-", f.clock.Cutoff(f.maxAge)
	entries, err := os.ReadDir(filepath.Clean(dir))
	for _, entry := range entries {
		stamp, ours := strings.CutPrefix(strings.TrimSuffix(entry.Name(), ".gz"), prefix)
		stamp, complete := strings.CutSuffix(stamp, extension)
		if rotated, invalid := time.Parse(rotatedFormat, stamp); ours && complete && invalid == nil && rotated.Before(cutoff) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, entry.Name())))
		}
	}
	return err
}
