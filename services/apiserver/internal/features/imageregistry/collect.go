package imageregistry

import (
	"context"
	"errors"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry/references"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry/unused"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// collectInterval is the longest time between two collections, and minPause the shortest.
	collectInterval = 10 * time.Minute
	minPause        = 3 * time.Second
	// pauseFactor limits the collections of a large cluster to a share of one core.
	pauseFactor = 10
	// diskInterval is how often the free space is checked.
	diskInterval = 30 * time.Second
	// maxPlans is how often a collection is planned while pushes change the images that it would remove.
	maxPlans = 5
)

// options are those of a collection.
type options struct {
	mode   unused.Mode
	dryRun bool
}

func (o options) lease() time.Duration {
	if o.mode == unused.All {
		return shortLease
	}
	return leaseDuration
}

// collectSoon starts a collection after the current pause.
func (r *Registry) collectSoon() { wait.Notify(r.due) }

// followTable starts a collection after each change of a table, until ctx ends.
func (r *Registry) followTable(ctx context.Context, table string) {
	store := r.config.Replica.Store()
	for ctx.Err() == nil {
		store.WaitChange(ctx, table, store.Revision())
		r.collectSoon()
		wait.Sleep(ctx, time.Second) // The collection's pause is longer, so it sees the changes in between.
	}
}

// collectRegularly collects until ctx ends.
func (r *Registry) collectRegularly(ctx context.Context) {
	backoff := wait.Backoff{Initial: minPause, Max: collectInterval}
	for pause := minPause; wait.Sleep(ctx, pause); {
		began := time.Now()
		err := r.collect(ctx)
		pause = min(max(minPause, pauseFactor*time.Since(began)), diskInterval)
		next := collectInterval
		if err == nil {
			backoff.Reset()
		} else {
			next = backoff.Next()
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, errUnavailable) && !errors.Is(err, errChanged) {
			r.logger.Warn("removing unused images failed", "path", r.store.dir, "error", err)
		}
		r.awaitCollection(ctx, next)
	}
}

// awaitCollection returns after a change, when the disk is short, or at the latest after a delay.
func (r *Registry) awaitCollection(ctx context.Context, delay time.Duration) {
	for ; delay > 0; delay -= diskInterval {
		select {
		case <-ctx.Done():
			return
		case <-r.due:
			return
		case <-time.After(min(delay, diskInterval)):
		}
		if r.isShort() {
			return
		}
	}
}

// collect sweeps this server. The leader removes the unused images first, and so does a server whose disk is short.
func (r *Registry) collect(ctx context.Context) error {
	r.leases.expire()
	var o options
	hasRejected := r.rejected.Swap(false)
	if hasRejected || r.isShort() {
		o.mode = unused.Prune
	}
	var plan unused.Plan
	var failure error
	if r.config.Replica.IsLeader() || o.mode == unused.Prune {
		plan, failure = r.removeUnused(ctx, o)
	}
	result, err := r.sweep(ctx, o, nil) // A full disk rejects the removal, and needs the sweep all the more.
	if len(plan.Remove) > 0 || result.Freed > 0 {
		r.logger.Info("removed unused images", "path", r.store.dir, "images", len(plan.Remove), "bytes", result.Freed)
	}
	if errors.Is(err, errHeld) {
		return failure
	}
	return errors.Join(failure, err)
}

// removeUnused removes the unused images from the replicated state. The plan lists what was removed, also after an error.
func (r *Registry) removeUnused(ctx context.Context, o options) (done unused.Plan, err error) {
	r.deciding.Lock()
	defer r.deciding.Unlock()
	for range maxPlans {
		var view state.View
		var plan unused.Plan
		view, plan, err = r.plan(ctx, o.mode)
		if err != nil {
			return done, err
		}
		if o.dryRun {
			return plan, nil
		}
		var removed int
		removed, err = r.names.change(ctx, plan.Remove, func(image unused.Image) []*storev1.Operation { return removal(view, image) })
		done.Remove = append(done.Remove, plan.Remove[:removed]...)
		done.Kept = plan.Kept
		if err == nil {
			return done, r.recordGrace(ctx, plan)
		}
		if !errors.Is(err, errChanged) {
			break
		}
	}
	return done, err
}

// recordGrace stores when grace periods begin. After a concurrent push, the next collection does so.
func (r *Registry) recordGrace(ctx context.Context, plan unused.Plan) error {
	set := func(images []unused.Image, since time.Time) error {
		_, err := r.names.change(ctx, images, func(image unused.Image) []*storev1.Operation {
			image.Push.Unused = since
			return []*storev1.Operation{unchanged(image, putPush(imageKey(image.Name, image.Digest), image.Push))}
		})
		if errors.Is(err, errChanged) {
			r.collectSoon()
			return nil
		}
		return err
	}
	return errors.Join(set(plan.End, time.Time{}), set(plan.Begin, time.Now().UTC()))
}

func (r *Registry) plan(ctx context.Context, mode unused.Mode) (state.View, unused.Plan, error) {
	view, err := r.names.read(ctx)
	if err != nil {
		return view, unused.Plan{}, err
	}
	images := imagesIn(view)
	if len(images) == 0 {
		return view, unused.Plan{}, nil
	}
	for i, image := range images {
		found, err := r.manifests.find(ctx, image.Name, image.Digest)
		if err != nil {
			return view, unused.Plan{}, err
		}
		images[i].Parts = found.references().parts()
	}
	needs, err := r.needs(ctx, view, referencesTo(images))
	if err != nil {
		return view, unused.Plan{}, err
	}
	ended := func(since time.Time, period time.Duration) bool { return r.clock.Left(since, period) <= 0 }
	return view, unused.Decide(images, unused.Situation{Mode: mode, Needs: needs, Ended: ended}), nil
}

// referencesTo returns the digests and the tags of images.
func referencesTo(images []unused.Image) references.Set {
	all := references.Set{}
	for _, image := range images {
		all.Add(image.Digest.String())
		for _, tag := range image.Tags {
			all.Add(tag)
		}
	}
	return all
}

// needs returns the function that says why the cluster needs one of the stored images.
func (r *Registry) needs(ctx context.Context, view state.View, stored references.Set) (func(string) unused.Reason, error) {
	objects := r.imageUsers.In(view, stored)
	backups := references.InBackups(view, stored)
	history, err := r.history.Through(ctx, view.Revision(), stored)
	return func(reference string) unused.Reason {
		switch {
		case objects.Has(reference):
			return unused.InUse
		case backups.Has(reference):
			return unused.InBackup
		case history.Has(reference):
			return unused.Undoable
		}
		return ""
	}, err
}
