// Package provisioner manages this node's local volumes, as a CSI driver's controller does: it fills them from
// their data source, deletes their data with the PersistentVolume, expands them, and publishes the free
// capacity for the scheduler.
package provisioner

import (
	"context"
	"log/slog"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

const (
	// interval is the resync period.
	interval = time.Minute
	// retry is the delay after a failed deletion or expansion.
	retry = 5 * time.Second
)

// Volumes is the cache of the PersistentVolumes on this node.
type Volumes interface {
	List() []*corev1.PersistentVolume
	OnChange(call func(old, new *corev1.PersistentVolume)) (remove func())
	WaitSynced(ctx context.Context) error
}

// Events records volume events.
type Events interface {
	Event(obj sdk.Object, eventType, reason, format string, args ...any)
}

// Config configures a Controller.
type Config struct {
	Client *sdk.Client
	Local  directory.Driver
	// Volumes holds this node's PersistentVolumes.
	Volumes Volumes
	// InUse reports whether a pod on this node uses a volume.
	InUse func(driver, handle string) bool
	// Delete deletes a volume's data, or moves it to the trash. It may take a long time, and can be repeated.
	Delete func(pv *corev1.PersistentVolume) error
	// Fill creates a volume from a snapshot, another volume or the trash, with the errors of directory.Driver.Fill.
	Fill func(ctx context.Context, handle string, size int64, from localvolume.Source) error
	// Reserve returns how many bytes of a disk must stay free so that no pod is evicted.
	Reserve func(ctx context.Context, disk runtime.Disk) int64
	// Node returns this node, or nil while it is not registered.
	Node   func() *corev1.Node
	Events Events
	Logger *slog.Logger
}

// Controller reconciles this node's local volumes. Run it once.
type Controller struct {
	cfg  Config
	wake chan struct{}
	wg   sync.WaitGroup
	// copies admits the fills, by namespace.
	copies *fair.Slots

	// published is the capacity that was written at publishedAt.
	published   *storagev1.CSIStorageCapacity
	publishedAt time.Time
	// requested is the total size of the volumes at warnedAt.
	requested int64
	warnedAt  time.Time
	// orphans are the handles of the orphaned volumes at warnedAt.
	orphans []string

	mu sync.Mutex
	// busy holds the volumes with a task in progress, and finalized ones that are still in the cache. sized
	// holds the size that was last applied to each volume.
	busy  map[types.UID]bool
	sized map[types.UID]int64
	fills map[types.UID]backoff
}

// New returns a Controller.
func New(cfg Config) *Controller {
	return &Controller{
		cfg: cfg, wake: make(chan struct{}, 1), copies: fair.NewSlots(sharedCopies, spareCopies),
		busy: map[types.UID]bool{}, sized: map[types.UID]int64{}, fills: map[types.UID]backoff{},
	}
}

// Run reconciles until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	defer c.wg.Wait()
	if err := c.cfg.Volumes.WaitSynced(ctx); err != nil {
		return err
	}
	defer c.cfg.Volumes.OnChange(c.changed)()
	c.wg.Go(func() {
		if err := c.detached(ctx, c.cfg.Local.FinishDeletions); err != nil && ctx.Err() == nil {
			c.cfg.Logger.Warn("cleanup of partially deleted volumes failed", "error", err)
		}
	})
	for {
		delay := interval
		for _, pv := range c.cfg.Volumes.List() {
			c.reconcile(ctx, pv)
			if pv.DeletionTimestamp != nil && c.cfg.InUse(volumebinding.LocalDriver, pv.Spec.CSI.VolumeHandle) {
				delay = retry // Nothing signals that the pod has released it.
			}
		}
		if err := c.publishCapacity(ctx); err != nil && ctx.Err() == nil {
			c.cfg.Logger.Warn("storage capacity update failed", "error", err)
		}
		if err := c.warn(ctx); err != nil && ctx.Err() == nil {
			c.cfg.Logger.Warn("checking for orphaned and overcommitted volumes failed", "error", err)
		}
		if !wait.For(ctx, c.wake, delay) {
			return ctx.Err()
		}
	}
}

func (c *Controller) changed(old, now *corev1.PersistentVolume) {
	if now == nil {
		c.mu.Lock()
		delete(c.busy, old.UID)
		delete(c.sized, old.UID)
		delete(c.fills, old.UID)
		c.mu.Unlock()
	}
	c.notify()
}

func (c *Controller) notify() { wait.Notify(c.wake) }

// reconcile starts a volume's pending task in a goroutine, because a deletion can take a long time.
func (c *Controller) reconcile(ctx context.Context, pv *corev1.PersistentVolume) {
	do := c.nextTask(pv)
	if do == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.busy[pv.UID] {
		return
	}
	c.busy[pv.UID] = true
	c.wg.Go(func() {
		err := c.runTask(ctx, pv, do)
		if err != nil || pv.DeletionTimestamp == nil {
			c.mu.Lock()
			delete(c.busy, pv.UID)
			c.mu.Unlock()
		}
		if err != nil && ctx.Err() == nil {
			if pv.DeletionTimestamp == nil && fillsItself(pv) {
				c.cfg.Logger.Warn("filling a volume from its data source failed", "volume", pv.Name, "error", err)
			} else {
				c.cfg.Logger.Warn("volume deletion or expansion failed", "volume", pv.Name, "error", err)
			}
			time.AfterFunc(retry, c.notify)
			return
		}
		c.notify() // Changes in the meantime were skipped.
	})
}

// detached runs slow work that can be resumed after a restart. It returns when ctx ends, so that it does not
// delay the shutdown of the agent, or of a server in the same process.
func (c *Controller) detached(ctx context.Context, do func() error) error {
	done := make(chan error, 1)
	go func() {
		var err error
		defer func() { done <- err }()
		defer panics.Recover(c.cfg.Logger, "deleting a volume", &err)
		err = do()
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Controller) runTask(ctx context.Context, pv *corev1.PersistentVolume, do task) (err error) {
	defer panics.Recover(c.cfg.Logger, "reconciling a volume", &err)
	return do(ctx, pv)
}
