package trash

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/process/wait"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

const (
	// sweepInterval is how often entries expire.
	sweepInterval = 5 * time.Minute
	// The free space is checked before a writer at fastestWrite, in bytes per second, can reach the floor.
	fastestWrite = 2 << 30
	minCheck     = 20 * time.Millisecond
	maxCheck     = 10 * time.Second
)

// Run deletes entries when they expire or their space is needed, until ctx ends. An empty trash never wakes up.
func (t *Trash) Run(ctx context.Context) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	watcher.Go(func() { t.watch(ctx) })
	for {
		empty, err := t.sweep(ctx)
		t.logFailure(ctx, err)
		delay := sweepInterval
		if empty && err == nil {
			delay = wait.Forever
		}
		if !wait.For(ctx, t.changed, delay) {
			return ctx.Err()
		}
	}
}

func (t *Trash) logFailure(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		t.cfg.Logger.Warn("deleting data from the trash failed", "directory", t.path(""), "error", err)
	}
}

// sweep expires and measures the entries, and evicts those that keep a new volume from growing to its size.
func (t *Trash) sweep(ctx context.Context) (empty bool, _ error) {
	granted := t.granted.Swap(false)
	left, err := t.expire()
	if t.discarded.Swap(false) {
		err = errors.Join(err, t.finishDeletions(ctx))
	}
	if err != nil || len(left) == 0 {
		return len(left) == 0, err
	}
	for _, e := range left {
		t.measure(ctx, e)
	}
	if _, err := t.expiring(); err != nil { // This updates the total size.
		return false, err
	}
	if granted {
		t.yieldToGrants(ctx)
	}
	return false, nil
}

// yieldToGrants frees the space of volumes in advance, on a disk that they could fill faster than watch evicts.
func (t *Trash) yieldToGrants(ctx context.Context) {
	disk, err := t.cfg.Disk(t.cfg.Local.Dir)
	if err != nil || disk.Available >= diskpolicy.TrashGrantFloor {
		return
	}
	// A volume that is being restored would count twice: as its data in the trash, and as space to grow into.
	if awaited, known := t.cfg.Awaited(); known && len(awaited) == 0 {
		t.Free(ctx, t.cfg.Owed(ctx))
	}
}

// expire drops the entries whose retention has ended and the surplus of captures, and returns the others.
func (t *Trash) expire() (left []*trashv1.Entry, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	entries, err := t.scan()
	awaited, _ := t.cfg.Awaited()
	isSurplus := surplus(entries)
	for _, e := range entries {
		since := e.GetTime().AsTime()
		expired := t.cfg.Days == 0 || t.clock.Left(since, e.GetExpires().AsTime().Sub(since)) <= 0
		if (expired || isSurplus[e.GetId()]) && !slices.Contains(awaited, e.GetId()) {
			err = errors.Join(err, t.drop(e.GetId()))
		} else {
			left = append(left, e)
		}
	}
	t.account(left)
	return left, err
}

func (t *Trash) measure(ctx context.Context, e *trashv1.Entry) {
	if e.GetBytes() > 0 || e.GetEvicted() {
		return
	}
	used, err := safedir.UsageContext(ctx, e.GetPath())
	if err != nil {
		return // The entry is gone, or the next sweep tries again.
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sizes[e.GetId()] = max(used.Bytes, 1)
}

// watch keeps the free space above the floor. The eviction threshold takes a call to the runtime, so it is reused.
func (t *Trash) watch(ctx context.Context) {
	var reserve int64
	var asked time.Time
	for delay := time.Duration(0); wait.For(ctx, t.filled, delay); {
		delay = wait.Forever
		if !t.hasData.Load() {
			continue
		}
		delay = maxCheck
		disk, err := t.cfg.Disk(t.cfg.Local.Dir)
		if err != nil {
			continue // The provisioner reports a disk that fails.
		}
		if time.Since(asked) > sweepInterval {
			reserve, asked = t.cfg.Reserve(ctx, disk), time.Now()
		}
		if short(disk, reserve) {
			if t.evictForDisk(ctx) {
				delay = minCheck // The writer may be continuing.
			}
			continue
		}
		left := disk.Available - diskpolicy.TrashFloor(disk.Capacity, reserve)
		delay = min(max(time.Duration(float64(left)/fastestWrite*float64(time.Second)), minCheck), maxCheck)
	}
}

func short(disk runtime.Disk, reserve int64) bool {
	return disk.Available < diskpolicy.TrashFloor(disk.Capacity, reserve) || disk.InodesFree < diskpolicy.TrashInodeFloor(disk.Inodes)
}

// GiveWay evicts entries until the disk is no longer short, and returns when their space is free.
func (t *Trash) GiveWay(ctx context.Context) { t.evictForDisk(ctx) }

func (t *Trash) evictForDisk(ctx context.Context) (evicted bool) {
	return t.evictWhile(ctx, "the disk was short of space", anyEntry, func() bool {
		disk, err := t.cfg.Disk(t.cfg.Local.Dir)
		return err == nil && short(disk, t.cfg.Reserve(ctx, disk))
	})
}

// Size implements space.Trash. It omits the entries that have not been measured yet.
func (t *Trash) Size() int64 { return t.size.Load() }

// Free implements space.Trash.
func (t *Trash) Free(ctx context.Context, bytes int64) {
	if goal := t.Size() - bytes; bytes > 0 && goal >= 0 {
		t.evictWhile(ctx, "other volumes or their copies needed the space", anyEntry, func() bool { return t.Size() > goal })
	}
}

func anyEntry(*trashv1.Entry) bool { return true }

// evictWhile evicts the selected entries one after another.
func (t *Trash) evictWhile(ctx context.Context, why string, selected func(*trashv1.Entry) bool, needed func() bool) (evicted bool) {
	t.freeing.Lock()
	defer t.freeing.Unlock()
	for ctx.Err() == nil && t.hasData.Load() && needed() {
		e, err := t.evictNext(selected)
		if e == nil {
			t.logFailure(ctx, err)
			break
		}
		evicted = true
		if isCaptured(e) { // The volume still has its data.
			t.cfg.Logger.Info("a captured copy of a volume was deleted early", "volume", e.GetVolume().GetHandle(), "id", e.GetId(), "reason", why)
		} else {
			t.warn(e, why)
		}
		t.logFailure(ctx, t.finishDeletions(ctx))
		if needed() {
			_ = directory.Sync(t.cfg.Local.Dir) // Some file systems report the space only after a commit.
		}
	}
	return evicted
}

// evictNext evicts the first entry of byEviction. It returns nil if no selected entry can be evicted.
func (t *Trash) evictNext(selected func(*trashv1.Entry) bool) (*trashv1.Entry, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	entries, err := t.scan()
	awaited, _ := t.cfg.Awaited()
	for _, e := range byEviction(entries) {
		if e.GetEvicted() || !selected(e) || slices.Contains(awaited, e.GetId()) {
			continue
		}
		if failure := t.evict(e.GetId()); failure != nil {
			err = errors.Join(err, failure)
			continue
		}
		e.Evicted = true
		t.account(entries)
		return e, nil
	}
	return nil, err
}
