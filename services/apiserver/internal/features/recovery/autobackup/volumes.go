package autobackup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/volumerepo"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/instant"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// minVolumesTimeout is how long the volumes may take, unless the interval is longer.
	minVolumesTimeout = 12 * time.Hour
	// parallelNodes is how many nodes send data at a time, unless one batch has more.
	parallelNodes = 2
)

// Volumes connects backups to the data of volumes and images.
type Volumes struct {
	// Backup runs remote.Backup on a node.
	Backup func(ctx context.Context, node *corev1.Node, volumes []remote.Volume, progress func(handle string, p restic.Progress)) []remote.Result
	// Capture is instant.Coordinator's method.
	Capture func(context.Context, instant.Request) (together bool, err error)
	// Evaluate runs remote.EvaluateHostPath on a node.
	Evaluate func(ctx context.Context, node *corev1.Node, path string) (*volumev1.EvaluateHostPathResponse, error)
	// ImagesDir is the built-in registry's directory. FetchImages adds the images that only other servers have.
	ImagesDir   string
	FetchImages func(context.Context) error
	// Registry may be nil.
	Registry Registry
	// Pinned returns the IDs of the snapshots that pending restores need. It may be nil.
	Pinned func(state.View) map[string]bool
}

// volumeRun is one backup of all volumes to this server's destination.
type volumeRun struct {
	*Service

	repositories volumerepo.Set
	// abort fails the remaining volumes.
	abort context.CancelCauseFunc

	mu sync.Mutex
	// done and bytes are by handle.
	done  map[string]bool
	bytes map[string]int64
	total int
	// waiting is how many batches of the pass have not started.
	waiting int
	// full is set once a volume has failed for lack of space in the destination.
	full bool
	// imagesThrough is the revision of the newest image in the registry's snapshot.
	imagesThrough uint64
}

func (s *Service) volumesTimeout() time.Duration { return max(s.target().own.Every, minVolumesTimeout) }

func (s *Service) backsUpVolumes() bool {
	return s.target().own.Volumes
}

// openRepositories opens the destination. The caller closes the Tree.
func (s *Service) openRepositories() (volumerepo.Set, error) {
	tree, err := s.target().storage.Tree()
	keys := RecoveryKeys(s.config.Replica.Store().View())
	return volumerepo.Set{Tree: tree, Cluster: backup.ShortID(s.config.ClusterID), Keys: keys}, err
}

// backUpVolumes backs up the volumes and the registry. The failure of a volume is in its record, and the result
// summarizes the failures.
func (s *Service) backUpVolumes(ctx context.Context, isRequested bool) error {
	if err := s.updateHostPaths(ctx); err != nil {
		return fmt.Errorf("include the host paths: %w", err)
	}
	repositories, err := s.openRepositories()
	if err != nil {
		return err
	}
	defer repositories.Tree.Close()
	defer s.progress.Store(nil)
	timeout := s.volumesTimeout()
	work, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the volumes were not backed up within %v", timeout))
	defer cancel()
	work, abort := context.WithCancelCause(work)
	defer abort(nil)
	r := &volumeRun{Service: s, repositories: repositories, abort: abort, done: map[string]bool{}, bytes: map[string]int64{}}
	// The second pass retries failures group by group, and finds the volumes that were created or moved during the first.
	for range 2 {
		err = r.passOverLatest(ctx, work)
	}
	if err != nil {
		return err
	}
	damaged, unverified := r.verify(work, isRequested)
	if len(damaged) > 0 {
		for _, handle := range damaged {
			delete(r.done, handle)
		}
		if err := r.passOverLatest(ctx, work); err != nil {
			return err
		}
	}
	if err := r.repeatImages(ctx, work); err != nil {
		return err
	}
	if err := s.dropRecords(ctx); err != nil {
		return err
	}
	return cmp.Or(volumeFailures(s.config.Replica.Store().View(), s.target().own.Place), unverified)
}

func (r *volumeRun) passOverLatest(ctx, work context.Context) error {
	view, err := r.latest(ctx)
	if err != nil {
		return err
	}
	return r.pass(ctx, work, view)
}

// pass backs up the batches that are not done. work limits the transfers, and ctx the recording of their results.
func (r *volumeRun) pass(ctx, work context.Context, view state.View) error {
	var hosts []string
	var spanning []batch
	byHost := map[string][]batch{}
	batches := r.unfinished(view)
	for _, b := range batches {
		if len(b.hosts()) > 1 {
			spanning = append(spanning, b)
			continue
		}
		host := b.volumes[0].host
		if byHost[host] == nil {
			hosts = append(hosts, host)
		}
		byHost[host] = append(byHost[host], b)
	}
	r.update(func() { r.waiting = len(batches) })
	if len(batches) == 0 {
		return nil
	}
	var nodes errgroup.Group
	nodes.SetLimit(parallelNodes)
	if r.full { // One at a time, a volume cannot fail because of what another is uploading.
		r.reclaim(work, view)
		nodes.SetLimit(1)
	}
	r.repositories.Admit = r.reserveForVolumes(view)
	// An agent admits one backup at a time, so a batch on several nodes must have them to itself.
	if err := r.backUpEach(ctx, work, spanning); err != nil {
		return err
	}
	for _, host := range hosts {
		nodes.Go(func() error { return r.backUpEach(ctx, work, byHost[host]) })
	}
	return nodes.Wait()
}

// unfinished counts the volumes, and returns the batches that need a backup, the most urgent first.
func (r *volumeRun) unfinished(view state.View) []batch {
	batches := batchesIn(view, groupsIn(view, volumesIn(view)), func(v volume) bool {
		done, tried := r.done[v.handle]
		return tried && !done
	})
	if r.hasImages(view) {
		batches = append(batches, batch{volumes: []volume{{name: registryTitle, handle: backup.RegistryHandle}}})
	}
	r.total = 0
	for _, b := range batches {
		r.total += len(b.volumes)
	}
	slices.SortStableFunc(batches, func(a, b batch) int {
		return compareUrgency(r.recordOf(view, a.volumes[0]).Volume, r.recordOf(view, b.volumes[0]).Volume)
	})
	return slices.DeleteFunc(batches, func(b batch) bool {
		return !slices.ContainsFunc(b.volumes, func(v volume) bool { return !r.done[v.handle] })
	})
}

func (r *volumeRun) backUpEach(ctx, work context.Context, batches []batch) error {
	for _, b := range batches {
		if err := r.backUpBatch(ctx, work, b); err != nil {
			return err
		}
	}
	return nil
}

// compareUrgency orders volumes by their records. Those whose last backup succeeded go first, because they need the least
// time and space. Otherwise the oldest backup goes first.
func compareUrgency(a, b backup.Volume) int {
	rank := func(v backup.Volume) int {
		switch {
		case v.Error != "":
			return 2
		case v.Snapshot == "":
			return 1
		}
		return 0
	}
	return cmp.Or(rank(a)-rank(b), a.Taken.Compare(b.Taken))
}

// timeSlice starts a batch. While other batches are waiting, or its groups may be retried separately, the batch gets half
// of the remaining time, so that it cannot crowd them out. Its next attempt reuses what it has uploaded.
func (r *volumeRun) timeSlice(work context.Context, b batch) (context.Context, context.CancelFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting--
	if r.waiting == 0 && !b.divisible {
		return context.WithCancel(work)
	}
	end, _ := work.Deadline()
	share := time.Until(end) / 2
	return context.WithTimeoutCause(work, share, fmt.Errorf("the volume was not backed up within its share of %v", share.Round(time.Second)))
}

// recordOf returns a volume's record for this server's destination, or a new record.
func (r *volumeRun) recordOf(view state.View, v volume) volumeRecord {
	out := read[volumeRecord](view, backup.Volume{Place: r.target().own.Place, Handle: v.handle}.Key()).value
	out.Place = r.target().own.Place
	out.Location = r.target().own.Location
	out.Handle = v.handle
	out.Repository = r.repositories.Path(v.handle)
	out.Namespace = v.namespace
	out.Claim = v.claim
	out.Node = v.nodeName
	out.HostPath = v.hostPath
	return out
}

// update changes the counters and publishes the progress.
func (r *volumeRun) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
	var done, bytes int64
	for _, ok := range r.done {
		if ok {
			done++
		}
	}
	for _, n := range r.bytes {
		bytes += n
	}
	if r.total > 0 {
		text := fmt.Sprintf("%d of %d volumes, %d MiB", done, r.total, bytes>>20)
		r.progress.Store(&text)
	}
}
