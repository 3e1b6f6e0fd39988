// Package trash keeps the data of this node's deleted and overwritten volumes for some days, in space that nothing
// else needs. It also lists, restores and purges the data that stays until an administrator decides: orphaned volumes,
// and copies that were set aside. See DESIGN.md.
package trash

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/internal/process/wait"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

// Config configures a Trash. Its functions are called concurrently.
type Config struct {
	Local directory.Driver
	// Node is this node's name.
	Node string
	// Days is the retention of the volumes that specify none. 0 disables and empties the trash.
	Days int
	// Awaited returns the IDs of the entries that volumes are being restored from. known is false while the agent is
	// starting.
	Awaited func() (ids []string, known bool)
	// Orphans returns the handles of the directories that have data, and that neither a PersistentVolume nor a pod uses.
	Orphans func(ctx context.Context) ([]string, error)
	// Reserve returns how many bytes of a disk must stay free so that no pod is evicted.
	Reserve func(ctx context.Context, disk runtime.Disk) int64
	// Owed is the method of space.Keeper.
	Owed func(ctx context.Context) int64
	// Disk measures the free space.
	Disk func(dir string) (runtime.Disk, error)
	// Warn reports to the users of an entry's PVC and of the node that data was deleted early.
	Warn   func(e *trashv1.Entry, message string)
	Logger *slog.Logger
}

// Trash is a node's trash. It is safe for concurrent use.
type Trash struct {
	trashv1.UnimplementedNodeTrashServiceServer
	cfg   Config
	clock *retention.Clock
	// changed wakes the goroutine that measures and expires entries, and filled the one that watches the disk.
	changed, filled chan struct{}
	// hasData is false if the last scan found no data that may be evicted.
	hasData atomic.Bool
	// discarded is true if an entry was dropped since the last sweep.
	discarded atomic.Bool
	// granted is true if a volume was added or expanded since the last sweep.
	granted atomic.Bool

	// freeing is held while entries are evicted, so that a caller measures the disk only after the deletions of another.
	freeing sync.Mutex
	// deleting is held while files are deleted.
	deleting sync.Mutex
	// mu is held while entries are read, added or renamed, but not while their files are deleted.
	mu sync.Mutex
	// sizes has the measured entries by ID, and size is their sum.
	sizes map[string]int64
	size  atomic.Int64
}

// New returns a Trash.
func New(cfg Config) *Trash {
	t := &Trash{cfg: cfg, clock: retention.New(nil), changed: make(chan struct{}, 1), filled: make(chan struct{}, 1), sizes: map[string]int64{}}
	t.hasData.Store(true)
	return t
}

// VolumeChanged lets the trash give way to a volume that was added or expanded. old or now may be nil. A volume that
// returns from the trash must not evict the others that the user is about to restore.
func (t *Trash) VolumeChanged(old, now *corev1.PersistentVolume) {
	if now == nil || (old != nil && volumebinding.Size(now.Spec.Capacity) <= volumebinding.Size(old.Spec.Capacity)) {
		return
	}
	if from, _ := localvolume.SourceOf(now); from.Trash == "" {
		t.granted.Store(true)
		wait.Notify(t.changed)
	}
}

// Delete moves a deleted volume's data to the trash, or deletes the data if the trash does not keep it. It can be
// repeated. No pod may be using the volume.
func (t *Trash) Delete(pv *corev1.PersistentVolume) error {
	handle := pv.Spec.CSI.VolumeHandle
	e, err := t.newEntry(pv, trashv1.Reason_REASON_DELETED)
	if err != nil {
		return err
	}
	if e == nil {
		return t.cfg.Local.Delete(handle)
	}
	err = t.add(e, func(data string) error { return durable.Rename(t.cfg.Local.Path(handle), data) })
	if !cannotHold(err) {
		return err
	}
	t.warn(e, fmt.Sprintf("it could not be moved to the trash: %v", err))
	return t.cfg.Local.Delete(handle)
}

// Exchange is directory.Driver.Exchange, but moves the volume's former data to the trash. It returns the entry's ID, or
// "" if the trash does not keep the data. The caller deletes what is left in dir.
func (t *Trash) Exchange(dir string, pv *corev1.PersistentVolume) (id string, _ error) {
	local, handle := t.cfg.Local, pv.Spec.CSI.VolumeHandle
	e, err := t.newEntry(pv, trashv1.Reason_REASON_OVERWRITTEN)
	if err != nil {
		return "", err
	}
	local.CopyClaim(handle, dir)
	if e == nil {
		return "", local.Exchange(dir, handle)
	}
	// The former data must never be in dir, which the next agent would delete.
	return e.GetId(), t.add(e, func(data string) error {
		if err := durable.Rename(dir, data); err != nil {
			return err
		}
		return local.Exchange(data, handle)
	})
}

// Restore makes an entry's data the content of a volume, with the errors of directory.Driver.Fill.
func (t *Trash) Restore(ctx context.Context, id, handle string) error {
	err := t.with(ctx, id, func(e *trashv1.Entry) error {
		if e.GetEvicted() {
			return errNotFound
		}
		err := t.cfg.Local.Install(e.GetPath(), handle)
		if errors.Is(err, directory.ErrHasData) {
			return fmt.Errorf("%s has other data: delete the PVC, and restore that directory from the trash first", t.cfg.Local.Path(handle))
		}
		if err != nil || e.GetExpires() == nil {
			return err
		}
		return t.drop(id)
	})
	if !errors.Is(err, errNotFound) {
		return err
	}
	// Either an earlier call has moved the data, or an orphaned volume has been given its old name. A directory that
	// was empty in the trash has only its record to show for that.
	if has, _ := t.cfg.Local.HasData(handle); has || t.cfg.Local.Claim(handle) != "" {
		return directory.ErrHasData
	}
	return err
}

// Path returns the directory with an entry's data. An entry is renamed before its files are deleted, so a copy is complete if
// Path still succeeds afterwards.
func (t *Trash) Path(ctx context.Context, id string) (dir string, _ error) {
	err := t.with(ctx, id, func(e *trashv1.Entry) error {
		if e.GetEvicted() {
			return errNotFound
		}
		dir = e.GetPath()
		return nil
	})
	return dir, err
}

// Keeps reports whether the trash would keep a volume's data now.
func (t *Trash) Keeps(ctx context.Context, pv *corev1.PersistentVolume) bool {
	return localvolume.TrashDays(pv.Annotations, int(t.daysNow(ctx))) > 0
}

// purge deletes an entry.
func (t *Trash) purge(ctx context.Context, id string) error {
	err := t.with(ctx, id, func(e *trashv1.Entry) error {
		if e.GetExpires() == nil {
			return t.cfg.Local.Discard(e.GetPath())
		}
		return t.drop(id)
	})
	if err != nil {
		return err
	}
	return t.finishDeletions(ctx)
}

var errNotFound = errors.New("the data is no longer in the trash")

// with calls do for an entry, while the trash is locked.
func (t *Trash) with(ctx context.Context, id string, do func(*trashv1.Entry) error) error {
	defer wait.Notify(t.changed)
	among := func(list func() ([]*trashv1.Entry, error)) error {
		t.mu.Lock()
		defer t.mu.Unlock()
		entries, err := list()
		if err != nil {
			return err
		}
		for _, e := range entries {
			if _, err := os.Lstat(e.GetPath()); e.GetId() == id && (err == nil || e.GetEvicted()) {
				return do(e)
			}
		}
		return errNotFound
	}
	if err := among(t.scan); !errors.Is(err, errNotFound) {
		return err
	}
	lasting, err := t.lasting(ctx)
	return among(func() ([]*trashv1.Entry, error) { return lasting, err })
}

// finishDeletions deletes the files of discarded entries. It returns when ctx ends, and the next agent continues.
func (t *Trash) finishDeletions(ctx context.Context) error {
	done := make(chan error, 1)
	go func() {
		t.deleting.Lock()
		defer t.deleting.Unlock()
		done <- t.cfg.Local.FinishDeletions()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *Trash) warn(e *trashv1.Entry, why string) {
	claim := e.GetClaim().GetNamespace() + "/" + e.GetClaim().GetName()
	t.cfg.Logger.Warn("volume data was deleted before the end of its retention", "pvc", claim, "id", e.GetId(), "reason", why)
	t.cfg.Warn(e, fmt.Sprintf("Node %s has permanently deleted the former data of PVC %s, because %s", t.cfg.Node, claim, why))
}
