// Package timeseries stores the metrics history of one node or server, and serves it to Prometheus' query
// engine, locally and over gRPC. DESIGN.md describes the files and the guarantees.
package timeseries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/process/retention"
)

const (
	// flushInterval bounds the samples that a crash loses.
	flushInterval = 5 * time.Minute
	// spaceInterval is how often the file system's free space is checked.
	spaceInterval = time.Minute
	// keptBytes is how much history remains when the store shrinks for Config.Reserve.
	keptBytes = 16 << 20
)

// ErrLimit is wrapped by the errors of commits and queries that exceed a limit.
var ErrLimit = errors.New("metrics history limit exceeded")

// Config configures a Store. Only Dir is required; zero selects the default of every other field.
type Config struct {
	// Dir is the store's dedicated directory. Open creates it.
	Dir string
	// MaxBytes limits the size of the files. The default is 512 MiB.
	MaxBytes int64
	// MinFreeBytes is the free space below which the store deletes its files and writes no more. The default
	// is 256 MiB.
	MinFreeBytes int64
	// Reserve returns how many bytes of a file system the store keeps free by shrinking to 16 MiB. It is for
	// stores on which nothing calls Release.
	Reserve func(capacity int64) int64
	// Retention is how long every sample is kept, at least. The default is two days.
	Retention time.Duration
	// DownsampledRetention is how long downsampled history is kept. The default is thirty days.
	DownsampledRetention time.Duration
	// MaxSeries limits the active series. The default is 50,000.
	MaxSeries int
	// MaxNamespaceSeries limits the active series of one namespace. The default is 10,000.
	MaxNamespaceSeries int
	// Compress makes flushes smaller. A query then decompresses each flush into memory.
	Compress bool
	// Logger receives the failures of Open and Run.
	Logger *slog.Logger
}

// Store is a storage.Queryable of float samples. It is safe for concurrent use.
type Store struct {
	config Config
	head   *head
	clock  *retention.Clock
	disk   func() (free, total int64, err error) // the file system's bytes

	// writing serializes flushes, merges and deletions. Its holder may read segments without mu.
	writing sync.Mutex
	order   uint64 // of the last segment written
	failing bool   // the last flush failed

	// mu is read-locked while a query reads files. It is locked before the head's mutex.
	mu       sync.RWMutex
	segments []*segment // in the order of writing
}

// Open loads the history in a directory. It deletes damaged files, and ignores files of a newer format.
func Open(config Config) (*Store, error) {
	config.MaxBytes = cmp.Or(config.MaxBytes, 512<<20)
	config.MinFreeBytes = cmp.Or(config.MinFreeBytes, diskpolicy.MetricsFloor)
	config.Retention = cmp.Or(config.Retention, 48*time.Hour)
	config.DownsampledRetention = cmp.Or(config.DownsampledRetention, 30*24*time.Hour)
	config.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	s := &Store{
		config: config,
		clock:  retention.New(nil),
		head:   newHead(cmp.Or(config.MaxSeries, 50_000), cmp.Or(config.MaxNamespaceSeries, 10_000)),
		disk:   func() (int64, int64, error) { return diskBytes(config.Dir) },
	}
	if err := s.load(); err != nil {
		return nil, fmt.Errorf("open metrics history: %w", err)
	}
	return s, nil
}

func (s *Store) load() error {
	if err := os.MkdirAll(s.config.Dir, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(s.config.Dir)
	if err != nil {
		return err
	}
	// A file that cannot be deleted here is overwritten or deleted later.
	_ = os.Remove(filepath.Join(s.config.Dir, temporaryName))
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != segmentSuffix {
			continue
		}
		g, err := loadSegment(filepath.Join(s.config.Dir, entry.Name()))
		s.order = max(s.order, g.order)
		if errors.Is(err, errDamaged) {
			s.config.Logger.Warn("metrics history file is damaged and is deleted", "file", g.path, "error", err)
			_ = os.Remove(g.path)
			continue
		}
		if err != nil {
			s.config.Logger.Warn("metrics history file cannot be read and is ignored", "file", g.path, "error", err)
			g.unreadable = true
		}
		s.segments = append(s.segments, g)
	}
	// A crash may have left the inputs of a finished merge.
	all := slices.Clone(s.segments)
	if err := s.replace(nil, func(g *segment) bool { return slices.ContainsFunc(all, g.mergedInto) }); err != nil {
		s.config.Logger.Warn("metrics history cleanup failed", "path", s.config.Dir, "error", err)
	}
	return nil
}

// Run writes samples to disk, downsamples them and enforces the limits. When ctx ends, Run writes the remaining
// samples and returns. It logs failures and always returns nil, because history must not stop its process.
func (s *Store) Run(ctx context.Context) error {
	ticker := time.NewTicker(spaceInterval)
	defer ticker.Stop()
	for tick := 1; ; tick++ {
		select {
		case <-ctx.Done():
			s.flush()
			return nil
		case <-ticker.C:
		}
		var err error
		if tick%int(flushInterval/spaceInterval) == 0 {
			s.flush()
			err = s.compact(ctx, s.cutoffs())
		}
		if err = errors.Join(err, s.trim()); err != nil && ctx.Err() == nil {
			s.config.Logger.Warn("metrics history cleanup failed", "path", s.config.Dir, "error", err)
		}
	}
}

// Release deletes the history on disk. Recording continues.
func (s *Store) Release() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.replace(nil, func(*segment) bool { return true })
}

// flush moves the samples in memory to a new segment.
func (s *Store) flush() {
	s.writing.Lock()
	defer s.writing.Unlock()
	list := s.head.cut()
	var g *segment
	var err error
	if len(list) > 0 {
		g, err = s.write(list)
		if err != nil && !s.failing {
			s.config.Logger.Warn("metrics history write failed; only recent samples are kept", "path", s.config.Dir, "error", err)
		}
		s.failing = err != nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if g != nil {
		s.segments = append(s.segments, g)
	}
	s.head.finishFlush(err == nil)
}

func (s *Store) write(list []*series) (*segment, error) {
	if err := s.checkSpace(0); err != nil {
		return nil, err
	}
	sortSeries(list)
	s.order++
	return writeSegment(s.config.Dir, s.order, levelFlushed, func(w *segmentWriter) error {
		w.compress = s.config.Compress
		for _, one := range list {
			w.add(one)
		}
		return nil
	})
}

// replace adds a segment, if not nil, and deletes the segments that drop selects, visiting the oldest first.
func (s *Store) replace(added *segment, drop func(*segment) bool) error {
	var kept, dropped []*segment
	for _, g := range s.segments {
		if drop(g) {
			dropped = append(dropped, g)
		} else {
			kept = append(kept, g)
		}
	}
	if added != nil {
		kept = append(kept, added)
	} else if len(dropped) == 0 {
		return nil // without waiting for queries
	}
	slices.SortStableFunc(kept, func(a, b *segment) int { return cmp.Compare(a.order, b.order) })
	s.mu.Lock()
	s.segments = kept
	s.mu.Unlock()
	var errs []error
	for _, g := range dropped {
		if err := os.Remove(g.path); !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// trim deletes the oldest segments until MaxBytes, MinFreeBytes and Reserve are met.
func (s *Store) trim() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	size := totalSize(s.segments)
	excess := size - s.config.MaxBytes
	if free, total, err := s.disk(); err == nil && size > 0 {
		var short int64
		if s.config.Reserve != nil {
			short = min(s.config.Reserve(total)-free, size-keptBytes)
		}
		if free < s.config.MinFreeBytes {
			// The extra sixteenth leaves space for the next flush.
			short = max(short, s.config.MinFreeBytes+s.config.MinFreeBytes/16-free)
		}
		if short > 0 {
			s.config.Logger.Warn("disk is nearly full; the oldest metrics history is deleted", "path", s.config.Dir, "freeBytes", free)
		}
		excess = max(excess, short)
	}
	return s.replace(nil, func(g *segment) bool {
		drop := excess > 0
		excess -= g.size
		return drop
	})
}

// checkSpace returns an error if writing the given bytes would leave less than MinFreeBytes. If the free space is
// unknown, the write itself reports the problem.
func (s *Store) checkSpace(bytes int64) error {
	if free, _, err := s.disk(); err == nil && free-bytes < s.config.MinFreeBytes {
		return fmt.Errorf("the disk has %d MiB free, and %d MiB are reserved for other data", free>>20, s.config.MinFreeBytes>>20)
	}
	return nil
}

func diskBytes(dir string) (free, total int64, err error) {
	var stat unix.Statfs_t
	err = unix.Statfs(dir, &stat)
	return int64(stat.Bavail * uint64(stat.Bsize)), int64(stat.Blocks * uint64(stat.Bsize)), err
}

func totalSize(segments []*segment) (bytes int64) {
	for _, g := range segments {
		bytes += g.size
	}
	return bytes
}
