// Package autobackup takes scheduled backups of the cluster, and implements BackupService.
//
// Each server backs up to the destination in the cluster's settings, or else in its flags. A destination's status is stored in the state under
// its name, so servers with the same bucket share one schedule, each directory has its own, and restarts and
// leader changes do not matter. A lease lets only one server work at a time, because a test restore holds a
// second copy of the state in memory. See DESIGN.md for the data of volumes.
package autobackup

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/internal/process/tick"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// pollInterval is how often a server checks its local state for work.
	pollInterval = time.Second
	// writeTimeout bounds a write to the state.
	writeTimeout = 30 * time.Second
)

// Replica is the replicated store. It is safe for concurrent use. Methods with a context block until the
// cluster responds or the context ends.
type Replica interface {
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	Read(ctx context.Context) (state.View, error)
	Store() *state.Store
	Epoch() uint64
}

// Config is what New needs.
type Config struct {
	// Settings are the server's flags.
	Settings
	// Cluster connects the service to the cluster's settings and to the other servers.
	Cluster Cluster
	// Name of this server, ClusterID of its cluster, and its DataDir.
	Name, ClusterID, DataDir string
	Replica                  Replica
	// KeyFiles wrap the copy of the recovery key, as they do the keys of the log.
	KeyFiles keyring.Files
	// Members returns the servers' names. It does not block.
	Members func() []string
	// Data is needed if Settings.Volumes is set.
	Data Volumes
	// Warn records a warning event.
	Warn   func(ctx context.Context, reason, message string) error
	Logger *slog.Logger
}

// Service takes backups and implements BackupService.
type Service struct {
	backupv1.UnimplementedBackupServiceServer

	config Config
	logger *slog.Logger
	// current has the settings in effect. Its destination changes only between attempts.
	current atomic.Pointer[target]
	// changed is closed once current may be outdated. Run uses it, or renew during an attempt.
	changed <-chan struct{}
	// recordDue requests an access record, even if access has not changed.
	recordDue chan struct{}
	// progress describes the running backup of volumes, or is nil.
	progress atomic.Pointer[string]
	counted  atomic.Pointer[volumeCounts]
	// updates passes the waiting requests of BackUpForUpdate to Run, which alone uses updateBudget.
	updates      chan *updateJob
	updateBudget updateBudget
	// copied is the revision of the keys in the data directory; uncopied is set if writing them failed. Only
	// Run uses these fields.
	copied   uint64
	uncopied bool
	// clock, timeline and leaseWatch keep wrong clocks out of the schedule. Only Run uses them.
	clock      *retention.Clock
	timeline   timeline
	leaseWatch leaseWatch
	// searched is the uptime of the last search for new data, and verified the time of the last verification. Only Run and
	// its attempts use them.
	searched time.Duration
	verified time.Time
	// polled caches the records that Run reads at every poll.
	polled struct {
		keys        record[backup.RecoveryKeys]
		server      record[server]
		destination record[destination]
	}
}

// New validates the flags. Run takes the backups.
func New(config Config) (*Service, error) {
	s := &Service{config: config, clock: retention.New(nil), logger: config.Logger.With("component", "backup")}
	s.recordDue = make(chan struct{}, 1)
	s.updates = make(chan *updateJob)
	s.current.Store(&target{})
	if config.Identity == nil {
		return s, nil
	}
	flags, err := s.newTarget(config.Settings)
	if err != nil {
		return nil, err
	}
	s.current.Store(flags)
	s.follow()
	return s, nil
}

// Destination returns this server's destination, or nil if backups are disabled.
func (s *Service) Destination() storage.Storage { return s.target().storage }

// Run takes backups as they fall due, and keeps the access record current, until ctx ends. Failures are recorded and
// retried, and never stop the server.
func (s *Service) Run(ctx context.Context) error {
	if s.target().storage == nil || !s.awaitSettings(ctx) {
		return nil
	}
	if err := os.RemoveAll(s.scratch()); err != nil {
		s.logger.Warn("cleanup of an interrupted test restore failed", "path", s.scratch(), "error", err)
	}
	var recording sync.WaitGroup
	defer recording.Wait()
	recording.Go(func() { s.recordAccess(ctx) })
	recording.Go(func() { s.watchPresence(ctx) })
	for {
		if err := s.reconcile(ctx); err != nil && ctx.Err() == nil {
			s.logger.Debug("backups are waiting for the cluster", "place", s.target().own.Place, "error", err)
		}
		if !tick.Wait(ctx, pollInterval) {
			return nil
		}
	}
}

// reconcile repeats step while the state changes, up to the four steps of a new server: create the key,
// announce the destination, serve a request and release the lease.
func (s *Service) reconcile(ctx context.Context) error {
	store := s.config.Replica.Store()
	for range 4 {
		before := store.View().Revision()
		err := s.step(ctx)
		if err != nil || store.View().Revision() == before {
			return err
		}
	}
	return nil
}

// step performs the next action. Its view may be stale, so every write has preconditions.
func (s *Service) step(ctx context.Context) error {
	select {
	case <-s.changed:
		s.follow()
	default:
	}
	view := s.config.Replica.Store().View()
	keys := s.polled.keys.refresh(view, keysKey)
	if keys.revision == 0 {
		_, err := s.keys(ctx)
		return err
	}
	if s.copied != keys.revision {
		s.copyKeys(keys)
	}
	known := s.polled.server.refresh(view, serverKey(s.config.Name))
	p := s.polled.destination.refresh(view, destinationKey(s.target().own.Place))
	if known.value != s.target().own || p.revision == 0 {
		return s.announce(ctx, view, known, p)
	}
	if !s.timeline.known { // The timeline would mistake the attempts in a replayed log for new ones.
		latest, err := s.latest(ctx)
		if err != nil {
			return err
		}
		view = latest
		p = s.polled.destination.refresh(latest, p.key)
	}
	uptime := s.clock.Uptime()
	now := s.timeline.now(p.value, time.Now(), uptime)
	if held := read[lease](view, leaseKey); held.revision != 0 {
		return s.releaseIfUnused(ctx, held, uptime)
	}
	request := read[struct{}](view, requestKey).revision
	task, at := p.value.next(s.target().own.Every, request, s.config.Name, now)
	isDue := task != nothing && (!at.After(now) || s.isDueEarly(view, p.value, now, uptime))
	if !isDue {
		s.serveUpdate(ctx, p.value)
		return nil
	}
	if s.uncopied {
		s.copyKeys(keys)
	}
	return s.attempt(ctx, read[destination](view, p.key), task, request) // attempt must not share the cached slices.
}

// releaseIfUnused deletes a lease that is no longer renewed. It also deletes this server's lease, whose work is done or
// belonged to an earlier process.
func (s *Service) releaseIfUnused(ctx context.Context, held record[lease], uptime time.Duration) error {
	abandoned := s.leaseWatch.abandoned(held.revision, uptime)
	if !abandoned && held.value.Server != s.config.Name {
		return nil
	}
	_, err := s.apply(ctx, held.remove())
	return err
}

// announce records this server's destination, and deletes destinations that no server uses.
func (s *Service) announce(ctx context.Context, view state.View, known record[server], p record[destination]) error {
	known.value = s.target().own
	if p.revision == 0 {
		p.value.Since = time.Now()
		p.value.Files = s.existing(ctx)
		p.value.ByAge = true
	}
	operations := []*storev1.Operation{known.put(), p.put()}
	used := map[string]bool{s.target().own.Place: true}
	members := s.servers(view)
	for name, other := range all[server](view, serversSpace) {
		if name == s.config.Name {
			continue
		}
		if _, member := members[name]; member {
			used[other.value.Place] = true
		} else {
			operations = append(operations, other.remove())
		}
	}
	for name, other := range all[destination](view, destinationsSpace) {
		if !used[name] {
			operations = append(operations, other.remove())
		}
	}
	_, err := s.apply(ctx, operations...)
	return err
}

// servers returns what the members have announced.
func (s *Service) servers(view state.View) map[string]server {
	out := map[string]server{}
	for _, name := range s.config.Members() {
		if known := read[server](view, serverKey(name)); known.revision != 0 {
			out[name] = known.value
		}
	}
	return out
}

var errChanged = errors.New("another server changed the record concurrently")

// apply returns the revisions of the operations.
func (s *Service) apply(ctx context.Context, operations ...*storev1.Operation) ([]uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	result, err := s.config.Replica.Apply(ctx, &storev1.Transaction{Operations: operations})
	if err == nil && result.GetFailedOperation() >= 0 {
		err = errChanged
	}
	return result.GetRevisions(), err
}

func (s *Service) scratch() string { return filepath.Join(s.config.DataDir, "trial-restore.tmp") }
