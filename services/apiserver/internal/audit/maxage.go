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

	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/process/retention"
)

const (
	// rotatedFormat is the time in the name of a file that lumberjack has rotated.
	rotatedFormat = "2006-01-02T15-04-05.000"
	// expiryInterval is how often a log that is being written looks for expired files.
	expiryInterval = time.Hour
	// spaceInterval is how often a log without limits looks at its disk.
	spaceInterval = 10 * time.Second
	// maxDays keeps the age limit within a time.Duration.
	maxDays = 100 * 365
)

// expiringFile is a rotated log that enforces the age limit itself, because lumberjack would trust the wall clock.
type expiringFile struct {
	*lumberjack.Logger
	maxAge time.Duration // 0 is no limit
	// unlimited is true if the user has set no limit, so that the log gives way above the eviction threshold.
	unlimited bool
	eviction  diskpolicy.Threshold
	clock     *retention.Clock
	logger    *slog.Logger
	// intervals is the number of intervals that had passed at the last write.
	intervals atomic.Int64
}

// Write implements io.Writer.
func (f *expiringFile) Write(line []byte) (int, error) {
	var err error
	switch {
	case f.maxAge > 0 && f.due(expiryInterval):
		err = f.expire()
	case f.unlimited && f.due(spaceInterval):
		err = f.giveWay()
	}
	if err != nil {
		f.logger.Warn("deleting expired audit log files failed", "path", f.Filename, "error", err)
	}
	return f.Logger.Write(line)
}

// due reports whether this is the first write in an interval.
func (f *expiringFile) due(interval time.Duration) bool {
	n := int64(f.clock.Uptime() / interval)
	return f.intervals.Swap(n) != n
}

func (f *expiringFile) expire() error {
	cutoff := f.clock.Cutoff(f.maxAge)
	rotated, err := f.rotated()
	for _, file := range rotated {
		if file.at.Before(cutoff) {
			err = errors.Join(err, os.Remove(file.path))
		}
	}
	return err
}

type rotatedFile struct {
	path string
	at   time.Time
}

// rotated returns the rotated files, oldest first.
func (f *expiringFile) rotated() (files []rotatedFile, _ error) {
	dir, name := filepath.Split(f.Filename)
	extension := filepath.Ext(name)
	prefix := strings.TrimSuffix(name, extension) + "-"
	entries, err := os.ReadDir(filepath.Clean(dir))
	for _, entry := range entries {
		stamp, ours := strings.CutPrefix(strings.TrimSuffix(entry.Name(), ".gz"), prefix)
		stamp, complete := strings.CutSuffix(stamp, extension)
		if at, invalid := time.Parse(rotatedFormat, stamp); ours && complete && invalid == nil {
			files = append(files, rotatedFile{filepath.Join(dir, entry.Name()), at})
		}
	}
	return files, err
}
