// Package journal keeps days of changes, Events and container terminations on each server's disk, and serves
// them as muster.history.v1.HistoryService. See DESIGN.md.
package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/model/diskpolicy"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal/record"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal/segment"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// batchDelay is the longest that events collect before they are recorded.
	batchDelay = 250 * time.Millisecond
	// The size is checked every tidyInterval, or every idleInterval in a cluster without writes. The files are
	// examined only if they have grown or exceed the limit, and every idleInterval.
	tidyInterval, idleInterval = time.Second, 30 * time.Second
	// eventBatch is how many events are copied from the state at once. After fewer than quietBatch, the buffers
	// are freed.
	eventBatch, quietBatch = 512, 16
	// maxUnwritten is how many revisions without records may pass before the journal notes them on disk. It is
	// far less than the state's window of events, from which a restarted server resumes.
	maxUnwritten = 4096
)

// Replica is this server's member of the cluster. It is called from any goroutine. Apply and Read block until
// the cluster responds or ctx ends.
type Replica interface {
	Store() *state.Store
	Read(ctx context.Context) (state.View, error)
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	// Peers returns a connection to the JournalService of each other member, by name.
	Peers() (map[string]grpc.ClientConnInterface, error)
}

// Config is what New needs.
type Config struct {
	Settings
	// Name of this server.
	Name string
	// Dir holds the journal's files, and nothing else.
	Dir string
	// Keys encrypt the files. Nothing is recorded while there is no key.
	Keys    *keyring.Ring
	Replica Replica
	// Kinds are the built-in kinds.
	Kinds      *registry.Table
	Authorizer *auth.Authorizer
	// Forgotten erases what else is kept of an object since a revision. Forget calls it. It may be nil.
	Forgotten func(ctx context.Context, namespace, resource, name string, from uint64) error
	// Audit may be nil.
	Audit *audit.Log
	// Disk returns the free and total bytes of the file system; nil measures that of Dir's parent.
	Disk func() (free, total int64, err error)
	// Eviction is the threshold of the node on this machine.
	Eviction diskpolicy.Threshold
	// Now is the wall clock for expiry; nil is the system clock.
	Now    func() time.Time
	Logger *slog.Logger
}

// Journal records this server's events and serves HistoryService. It is also the replica.Attachment.
type Journal struct {
	historyv1.UnimplementedHistoryServiceServer
	config  Config
	store   *state.Store
	logger  *slog.Logger
	clock   *retention.Clock
	queries *fair.Slots // has an element for each running query

	// mu guards the rest. It is held for the disk operations of at most one file, and never across the network.
	mu         sync.Mutex
	log        *segment.Log // nil if disabled or stopped
	recorder   *record.Recorder
	tombstones *record.Tombstones
	events     []state.Event // reused buffer
}

// New opens the journal. Unreadable files are not an error. A disabled journal deletes its files, because it
// would neither erase nor re-encrypt them.
func New(config Config) (*Journal, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if config.Disk == nil {
		config.Disk = func() (int64, int64, error) { return diskOf(config.Dir) }
	}
	j := &Journal{
		config: config, store: config.Replica.Store(), logger: config.Logger.With("component", "journal"),
		queries: fair.NewSlots(maxQueries-spareQueries, spareQueries), tombstones: &record.Tombstones{}, clock: retention.New(config.Now),
	}
	if !config.Enabled() {
		if err := os.RemoveAll(config.Dir); err != nil {
			j.logger.Warn("deleting the disabled change journal failed", "path", config.Dir, "error", err)
		}
		return j, nil
	}
	j.log = segment.Open(segment.Config{Dir: config.Dir, Keys: config.Keys, FileSize: fileSize(config.size()), Logger: j.logger})
	j.events = make([]state.Event, 0, eventBatch)
	j.recorder = record.NewRecorder(j.store, config.Kinds, func(r *historyv1.Record) {
		if !j.tombstones.Cover(r) {
			j.log.Add(r)
		}
	})
	return j, nil
}

// Run records events and enforces the limits until ctx ends. Failures are logged, and become gaps.
func (j *Journal) Run(ctx context.Context) error {
	if !j.config.Enabled() {
		return nil
	}
	defer j.close()
	var checked, tidied time.Time
	var tidySize int64
	for ctx.Err() == nil {
		revision := j.store.Revision()
		if err := j.record(); errors.Is(err, state.ErrTooOld) {
			j.fill(ctx)
			continue
		}
		if time.Since(checked) >= tidyInterval {
			if size := j.size(); size != tidySize || size > j.limit(size) || time.Since(tidied) >= idleInterval {
				if err := j.tidy(ctx); err != nil && !errors.Is(err, errNoKey) && ctx.Err() == nil {
					j.logger.Warn("deleting a file of the change journal failed", "path", j.config.Dir, "error", err)
				}
				tidied, tidySize = time.Now(), j.size()
			}
			checked = time.Now()
		}
		j.wait(ctx, revision)
	}
	return nil
}

// size returns the size of the files, in bytes.
func (j *Journal) size() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.log.Size()
}

// wait returns shortly after the state has passed a revision, or after idleInterval.
func (j *Journal) wait(ctx context.Context, revision uint64) {
	idle, cancel := context.WithTimeout(ctx, idleInterval)
	defer cancel()
	if j.store.Reach(idle, revision+1) == nil {
		tick.Wait(ctx, batchDelay)
	}
}

// locked calls f with the lock and the current tombstones, unless the journal cannot be used.
func (j *Journal) locked(f func() error) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case !j.config.Enabled():
		return errDisabled
	case j.log == nil:
		return errStopped
	case j.config.Keys.Current() == nil:
		return errNoKey
	}
	if now := j.tombstones.At(j.store.View()); now != j.tombstones {
		j.tombstones = now
		j.log.SetErased(now.Last)
	}
	return f()
}

// record writes the events so far. It returns state.ErrTooOld if the state no longer has the next one.
func (j *Journal) record() error {
	target := j.store.Revision()
	_ = j.store.Reach(context.Background(), target) // Events are published right after their revision.
	for done := false; !done; {
		err := j.locked(func() error {
			count, err := j.recordBatch()
			done = err != nil || j.log.Through() >= target
			if !done {
				return nil
			}
			if revisions, records := j.log.Pending(); records || revisions >= maxUnwritten {
				j.log.Flush()
			}
			if count < quietBatch {
				j.log.Trim()
				j.recorder.Trim()
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (j *Journal) recordBatch() (count int, err error) {
	events, err := j.store.EventsAfter(j.events, j.log.Through())
	defer clear(events)
	now := time.Now().UnixNano()
	for _, e := range events {
		at := cmp.Or(e.Origin.Time, now)
		if j.recordEvent(e, at) != nil {
			j.log.Skip(e.Revision, at)
			continue
		}
		j.log.Cover(e.Revision, at)
	}
	return len(events), err
}

// recordEvent contains a panic, which would otherwise stop every server at the same event.
func (j *Journal) recordEvent(e state.Event, at int64) (err error) {
	defer panics.Recover(j.logger, "recording a change", &err)
	j.recorder.Record(e, at)
	return nil
}

// Sync implements replica.Attachment. The Raft log can replay what follows, so nothing else needs an fsync.
func (j *Journal) Sync() {
	_ = j.record() // Run fills a gap.
	_ = j.locked(func() error {
		if err := j.log.Sync(); err != nil {
			j.logger.Warn("syncing the change journal failed", "path", j.config.Dir, "error", err)
		}
		return nil
	})
}

// Reencrypt implements replica.Attachment.
func (j *Journal) Reencrypt(ctx context.Context) error {
	if err := j.tidy(ctx); err != nil {
		return fmt.Errorf("re-encrypt the change journal: %w", err)
	}
	return nil
}

func (j *Journal) close() {
	_ = j.record()
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := errors.Join(j.log.Sync(), j.log.Close()); err != nil {
		j.logger.Warn("syncing the change journal failed", "path", j.config.Dir, "error", err)
	}
	j.log = nil
}
