package restore

import (
	"context"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// pollInterval is how often requests are evaluated, while there are any.
	pollInterval = time.Second
	// maxBackoff limits the delay after repeated failures, and maxWait after a waitError.
	maxBackoff = time.Minute
	maxWait    = 5 * time.Second
	// eventInterval is how often an unchanged event is repeated. Events expire after an hour.
	eventInterval = 30 * time.Minute
	// maxTransfers limits the concurrent transfers of a server. An agent accepts one at a time.
	maxTransfers = 6
	// maxQueries limits the concurrent steps that fill a volume without a backup. They only query nodes.
	maxQueries = 32
	// writeTimeout bounds a step other than a transfer.
	writeTimeout = 30 * time.Second
	// recreateWithin is how long a request outlives its PVC, for a client that deletes and recreates the PVC.
	recreateWithin = 10 * time.Second
	// registerWithin is how long after the server's start nodes that are newer than the backup may still register,
	// before data counts as missing.
	registerWithin = 15 * time.Second
)

// Nodes calls the agents. Its methods are called concurrently, and block until they finish or ctx ends.
type Nodes interface {
	// HasData reports whether a node has a volume's data.
	HasData(ctx context.Context, node *corev1.Node, handle string) (bool, error)
	// InspectHostPath reports whether a path exists on a node, and whether it has data.
	InspectHostPath(ctx context.Context, node *corev1.Node, path string) (exists, hasData bool, err error)
	// Restore creates a volume of size bytes, as remote.Restore does.
	Restore(ctx context.Context, node *corev1.Node, volume remote.Volume, size int64, progress func(restic.Progress)) error
}

// Destinations has the destinations of the cluster's backups. Its methods do not block.
type Destinations interface {
	// Destination returns this server's destination, or nil.
	Destination() storage.Storage
	// Former returns the other destinations that the cluster has used at a location.
	Former(location string) []storage.Storage
}

// Config is what New needs.
type Config struct {
	// Name and DataDir of this server, and ClusterID of its cluster.
	Name, DataDir, ClusterID string
	Replica                  objects.Replica
	Objects                  *objects.Service
	Nodes                    Nodes
	// Destinations supplies the backups. It may be nil.
	Destinations Destinations
	// Keys returns the cluster's recovery keys.
	Keys func(state.View) []backup.Key
	// Inherits reports whether this server takes over another server's requests. It does not block.
	Inherits func(server string) bool
	// Failed, if set, learns why a transfer from a backup has failed.
	Failed func(context.Context, backup.Volume, error)
	// Audit records a call in the audit log, and returns the function that records its result.
	Audit  func(context.Context, audit.Call) func(error)
	Logger *slog.Logger
}

// Service performs restores and implements RestoreService.
type Service struct {
	volumev1.UnimplementedRestoreServiceServer

	writer
	config Config
	clock  *retention.Clock
	// registry may be nil.
	registry Registry
	// reading admits one call at a time, because each holds a backup's state in memory.
	reading chan struct{}
	// catalog has the PVCs' data in each backup that SavedClaims has read, by file name. reading guards it.
	catalog map[string][]SavedClaim

	// started is when Run began.
	started time.Time

	mu sync.Mutex
	// jobs and outcomes are by request.
	jobs     map[string]*job
	outcomes map[string]outcome
	// served is when each namespace last began to fill a volume, while there are requests.
	served map[string]time.Time
}

// job is the progress of a request.
type job struct {
	// cancel is set while step is running.
	cancel context.CancelFunc
	step   step
	bytes  int64
	// transfers is true if the request has a backup to send.
	transfers bool
	// err is why the last step failed. No step starts before next.
	err     error
	backoff time.Duration
	next    time.Time
	// reported is the last event about a wait or a failure.
	reported   string
	reportedAt time.Time
	// deletedAt is when the request was first seen without its PVC.
	deletedAt time.Time
	// Only the running step writes the following fields. sent is the volume that a completed transfer has filled, and
	// searched is the number of Nodes in the last search that found nothing.
	sent     types.UID
	searched int
}

// New returns a Service.
func New(config Config) *Service {
	return &Service{
		objects: config.Objects, replica: config.Replica,
		config:   config,
		clock:    retention.New(nil),
		reading:  make(chan struct{}, 1),
		jobs:     map[string]*job{},
		outcomes: map[string]outcome{},
		served:   map[string]time.Time{},
	}
}

// Run performs this server's requests until ctx ends. Failures are reported and retried.
func (s *Service) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	s.started = time.Now()
	ctx = asServer(ctx, s.config.Name)
	store := s.replica.Store()
	for ctx.Err() == nil {
		view := store.View()
		s.start(ctx, view, &running)
		if view.Count(table, "") == 0 {
			store.WaitChange(ctx, table, view.Revision())
			continue
		}
		wait.Sleep(ctx, pollInterval)
	}
	return nil
}

// now returns the time for decide. A step of the clock does not end the search for a volume's data early.
func (s *Service) now() time.Time { return s.clock.Now(traceFor) }

// start starts the steps that are due, and cancels those that are obsolete.
func (s *Service) start(ctx context.Context, view state.View, running *sync.WaitGroup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := map[string]bool{}
	for _, r := range leastRecentlyServed(requests(view), s.served) {
		if r.Server != s.config.Name && !s.config.Inherits(r.Server) {
			continue
		}
		own[r.id()] = true
		j := s.jobs[r.id()]
		if j == nil {
			j = &job{transfers: r.hasBackup()}
			s.jobs[r.id()] = j
		}
		next := decide(view, r, s.now())
		if j.cancel != nil {
			if j.obsoletedBy(next) {
				j.cancel()
			}
			continue
		}
		if !s.mayStart(view, j, next) {
			continue
		}
		if next.action == fill {
			s.served[r.Claim.Namespace] = time.Now()
		}
		work, cancel := context.WithCancel(ctx)
		j.cancel = cancel
		j.step = next
		j.bytes = 0
		running.Go(func() { s.attempt(work, r, j, next) })
	}
	s.dropJobsExcept(own)
}

// obsoletedBy reports whether a running transfer is no longer needed. It continues while its node is briefly not ready.
func (j *job) obsoletedBy(next step) bool {
	nodeNotReady := next.action == postpone && next.node != nil
	return j.step.action == fill && next.action != fill && !nodeNotReady
}

// mayStart reports whether an idle job's next step is due. The caller holds s.mu.
func (s *Service) mayStart(view state.View, j *job, next step) bool {
	if time.Now().Before(j.next) {
		return false
	}
	switch next.action {
	case postpone:
		return j.due(next.reason)
	case fill:
		return !s.busy(next.node, j.transfers)
	case trace:
		return j.searched != view.Count("nodes", "")
	case discard:
		return next.claim != nil || !j.mayBeRecreated()
	default:
		return true
	}
}

// dropJobsExcept cancels and forgets the jobs of the requests that this server no longer has. The caller holds s.mu.
func (s *Service) dropJobsExcept(own map[string]bool) {
	if len(own) == 0 {
		clear(s.served)
	}
	for id, j := range s.jobs {
		if own[id] {
			continue
		}
		delete(s.jobs, id)
		if j.cancel != nil {
			j.cancel()
		}
	}
}

// leastRecentlyServed sorts requests so that the namespace that was served longest ago comes first.
func leastRecentlyServed(all iter.Seq[request], served map[string]time.Time) []request {
	return slices.SortedStableFunc(all, func(a, b request) int {
		return served[a.Claim.Namespace].Compare(served[b.Claim.Namespace])
	})
}

func (j *job) due(message string) bool {
	return message != j.reported || time.Since(j.reportedAt) > eventInterval
}

// mayBeRecreated reports whether a deleted PVC may still be recreated. The first call starts that period.
func (j *job) mayBeRecreated() bool {
	if j.deletedAt.IsZero() {
		j.deletedAt = time.Now()
	}
	return time.Since(j.deletedAt) < recreateWithin
}

// busy reports whether another transfer to a node, or another query, would exceed a limit.
func (s *Service) busy(node *corev1.Node, transfers bool) bool {
	var all, toNode int
	for _, j := range s.jobs {
		if j.cancel != nil && j.step.action == fill && j.transfers == transfers {
			all++
			if j.step.node.Name == node.Name {
				toNode++
			}
		}
	}
	if !transfers {
		return all >= maxQueries
	}
	return all >= maxTransfers || toNode > 0
}
