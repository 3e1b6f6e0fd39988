package autobackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/instant"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// backUpBatch records new snapshots for all volumes of a batch or for none, so that the records are of one instant.
func (r *volumeRun) backUpBatch(ctx, work context.Context, b batch) error {
	group := b.volumes
	view := r.config.Replica.Store().View() // A restore may have found damage since the pass began.
	records := make([]volumeRecord, len(group))
	for i, v := range group {
		records[i] = r.recordOf(view, v)
	}
	work, cancel := r.timeSlice(work, b)
	defer cancel()
	work, stop := r.whileExists(work, group)
	defer stop()
	began := time.Now()
	results, together, failure := r.transfer(work, b, records)
	if maySkipPause(view, b, records, failure) {
		b.skipsPause = true
		began = time.Now()
		results, together, failure = r.transfer(work, b, records)
	}
	if errors.Is(failure, storage.ErrStalled) {
		r.abort(failure)
	}
	if failure != nil {
		failure = cmp.Or(context.Cause(work), failure)
	}
	full := errors.Is(failure, storage.ErrFull)
	if full {
		for i, result := range results {
			failure = errors.Join(failure, r.discard(ctx, group[i].handle, result.Snapshot.ID))
		}
	}
	var operations []*storev1.Operation
	for i, v := range records {
		switch {
		case failure == nil:
			v.clearError()
		case len(group) == 1 && v.Damage == nil && errors.Is(failure, restic.ErrDamaged):
			v.Damage = damageOf(failure)
			v.Error = oneLine(failure)
		default:
			v.setFailure(failure)
		}
		if failure == nil && results[i].Err == nil {
			v.setSnapshot(results[i])
			v.Taken = began
			v.Inconsistent = b.partial || !together || v.Unpaused
		}
		put := record[volumeRecord]{key: v.Key(), value: v}.put()
		put.Precondition = storev1.Precondition_PRECONDITION_UNSPECIFIED
		operations = append(operations, put)
	}
	if _, err := r.apply(ctx, operations...); err != nil {
		return fmt.Errorf("record the backup of %s: %w", group[0].title(), err)
	}
	r.update(func() {
		r.full = r.full || full
		for _, v := range group {
			r.done[v.handle] = failure == nil
		}
	})
	return nil
}

// whileExists returns a context that ends when a volume of the group is deleted. The second pass takes the other volumes.
func (r *volumeRun) whileExists(ctx context.Context, group []volume) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		store := r.config.Replica.Store()
		for ctx.Err() == nil {
			view := store.View()
			for _, v := range group {
				_, exists := view.Get(state.Key{Resource: "persistentvolumes", Name: v.name})
				if !exists && v.handle != backup.RegistryHandle && v.hostPath == "" {
					cancel(fmt.Errorf("the volume of %s was deleted during the backup", v.title()))
				}
			}
			store.WaitChange(ctx, "persistentvolumes", view.Revision())
		}
	})
	return ctx, func() {
		cancel(nil)
		watching.Wait()
	}
}

// transfer takes and checks a snapshot of each volume. It adds the repositories' passwords to the records. A volume
// that has never had data does not fail its group, and its result keeps remote.ErrNoData.
func (r *volumeRun) transfer(ctx context.Context, b batch, records []volumeRecord) (results []remote.Result, together bool, failure error) {
	group := b.volumes
	for i := range records {
		if records[i].Damage == nil {
			continue
		}
		if err := r.repair(ctx, &records[i]); err != nil {
			return nil, false, err
		}
	}
	registry := group[0].handle == backup.RegistryHandle
	if err := group[0].unreachable(); err != nil && !registry {
		return nil, false, err
	}
	targets, err := r.open(ctx, group, records)
	if err != nil {
		return nil, false, err
	}
	if registry {
		results, together = []remote.Result{r.backUpImages(ctx, targets[0])}, true
	} else if results, together, err = r.capture(ctx, b, targets); err != nil {
		return nil, false, err
	}
	for i, target := range targets {
		err := accept(ctx, group[i], records[i].Volume, target.Repository, results[i])
		if err != nil && len(group) > 1 {
			err = fmt.Errorf("%s: %w", failedVolume(group, i, err).title(), err)
		}
		firstFull := errors.Is(err, storage.ErrFull) && !errors.Is(failure, storage.ErrFull)
		if failure == nil || firstFull {
			failure = err
		}
	}
	return results, together, failure
}

// capture backs up the volumes on all nodes of a batch, and returns a result for each target. An error is that of a hook.
func (r *volumeRun) capture(ctx context.Context, b batch, targets []remote.Volume) (_ []remote.Result, together bool, err error) {
	hosts := b.hosts()
	nodes := make([]*corev1.Node, len(hosts))
	positions := make([][]int, len(hosts)) // of each node's volumes
	for i, v := range b.volumes {
		node := slices.Index(hosts, v.host)
		nodes[node] = v.node
		positions[node] = append(positions[node], i)
	}
	allowThin := r.config.Replica.Store().View().Level() >= level.DefaultProtection
	results := make([]remote.Result, len(targets))
	progress := func(handle string, p restic.Progress) { r.update(func() { r.bytes[handle] = p.Bytes }) }
	together, err = r.config.Data.Capture(ctx, instant.Request{
		Nodes: nodes,
		Pods:  podsWithHooks(r.config.Replica.Store().View(), b.volumes),
		Capture: func(ctx context.Context, node int, barrier string) {
			var own []remote.Volume
			for _, i := range positions[node] {
				targets[i].Barrier = barrier
				targets[i].AllowThin = allowThin
				targets[i].SkipPause = b.skipsPause
				own = append(own, targets[i])
			}
			for j, result := range r.config.Data.Backup(ctx, nodes[node], own, progress) {
				results[positions[node][j]] = result
			}
		},
	})
	return results, together, err
}

// failedVolume returns the volume that has caused the error of group[i].
func failedVolume(group []volume, i int, err error) volume {
	failed, ok := errors.AsType[*remote.VolumeError](err)
	if !ok {
		return group[i]
	}
	for _, v := range group {
		if v.handle == failed.Handle {
			return v
		}
	}
	return group[i]
}

func (r *volumeRun) open(ctx context.Context, group []volume, records []volumeRecord) ([]remote.Volume, error) {
	targets := make([]remote.Volume, len(group))
	for i, v := range group {
		if err := r.checkDestination(v.nodeName, v.hostPath); err != nil {
			return nil, err
		}
		repository, password, err := r.repositories.Open(ctx, v.handle, records[i].Password)
		if err != nil {
			return nil, err
		}
		records[i].Password = password
		parent, _ := restic.ParseID(records[i].Snapshot) // A first backup has none.
		targets[i] = remote.Volume{
			Handle:     v.handle,
			HostPath:   v.hostPath,
			Repository: repository,
			Snapshot:   parent,
			Hostname:   cmp.Or(v.host, r.config.Name),
		}
		if v.claim != "" {
			targets[i].Tags = []string{"pvc=" + v.title()}
		} else if v.hostPath != "" {
			targets[i].Tags = []string{"path=" + v.hostPath}
		}
	}
	return targets, nil
}

// accept returns why the result of a volume's backup must not replace its last snapshot, or nil.
func accept(ctx context.Context, v volume, last backup.Volume, repository *restic.Repository, result remote.Result) error {
	switch {
	case errors.Is(result.Err, remote.ErrNoData) && v.unused && last.Snapshot == "":
		return nil
	case result.Err != nil:
		return result.Err
	}
	return repository.Check(ctx, result.Snapshot.ID)
}

// hasImages reports whether the registry needs a backup.
func (r *volumeRun) hasImages(view state.View) bool {
	manifests, _ := os.ReadDir(filepath.Join(r.config.Data.ImagesDir, "manifests", "sha256"))
	return len(manifests) > 0 || r.recordOf(view, volume{handle: backup.RegistryHandle}).Password != ""
}

func (r *volumeRun) backUpImages(ctx context.Context, to remote.Volume) (result remote.Result) {
	defer r.holdImages()()
	// An image that no server has must not prevent the backup of the others.
	if err := r.config.Data.FetchImages(ctx); err != nil {
		r.logger.Warn("fetching images for the backup failed: it lacks these images; "+
			"start the servers that are down, or load the images again", "place", r.target().own.Place, "error", err)
	}
	snapshot := restic.Snapshot{Parent: to.Snapshot, Hostname: to.Hostname}
	result.Snapshot, result.Total, result.Err = to.Repository.Backup(ctx, r.config.Data.ImagesDir, snapshot)
	return result
}
