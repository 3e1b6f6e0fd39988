package image

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/process/wait"
)

// interval is the garbage collection period, as in Kubernetes.
const interval = 5 * time.Minute

// Node is the part of a container runtime that image garbage collection needs.
type Node interface {
	Pods(ctx context.Context) ([]runtime.Pod, error)
	Images(ctx context.Context) ([]runtime.Image, error)
	Image(ctx context.Context, ref string) (runtime.Image, error)
	RemoveImage(ctx context.Context, ref string) error
	ImageDisk(ctx context.Context) (runtime.Disk, error)
}

// Collector is the image garbage collector. It removes unused images between the limits of diskpolicy.ImageGC.
type Collector struct {
	// Archives has the images that are never removed. It may be nil, and is set before first use.
	Archives *Directory
	// Threshold returns a disk's eviction threshold in bytes. It may be nil, and is set before first use.
	Threshold func(context.Context, runtime.Disk) int64

	node    Node
	volumes func() []string
	records *Records
	notify  Notify
	logger  *slog.Logger

	mu         sync.Mutex // held while images are removed
	usageTable usageTable
}

// NewCollector returns a Collector. volumes lists the images that are mounted as volumes, records is pruned
// of removed images, and notify records Node events.
func NewCollector(node Node, volumes func() []string, records *Records, notify Notify, logger *slog.Logger) *Collector {
	return &Collector{node: node, volumes: volumes, records: records, notify: notify, logger: logger, usageTable: usageTable{}}
}

// Run collects every five minutes until ctx ends. A failure is recorded as an event.
func (c *Collector) Run(ctx context.Context) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		if err := c.collect(ctx); err != nil && ctx.Err() == nil {
			c.logger.Warn("image garbage collection failed", "error", err)
			c.notify(corev1.EventTypeWarning, "ImageGCFailed", err.Error())
		}
		if !wait.For(ctx, ticker.C, wait.Forever) {
			return ctx.Err()
		}
	}
}

// RemoveUnused removes all unused images except recently pulled ones, to avoid evicting pods. It may be
// called concurrently with Run.
func (c *Collector) RemoveUnused(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, err := c.refresh(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, digest := range c.usageTable.removable(now) {
		errs = append(errs, c.remove(ctx, digest))
	}
	_, err = c.refresh(ctx)
	return errors.Join(append(errs, err)...)
}

func (c *Collector) collect(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, err := c.refresh(ctx)
	if err != nil {
		return err
	}
	if err := c.removeOldBuilds(ctx, now); err != nil {
		c.logger.Warn("removing old builds failed", "error", err)
	}
	disk, err := c.node.ImageDisk(ctx)
	if err != nil {
		return err
	}
	if disk.Capacity <= 0 {
		return errors.New("invalid capacity 0 on image filesystem")
	}
	var threshold int64
	if c.Threshold != nil {
		threshold = c.Threshold(ctx, disk)
	}
	start, stop := diskpolicy.ImageGC(disk.Capacity, threshold)
	if disk.Available >= start {
		return nil
	}
	c.logger.Debug("image filesystem usage is above the high threshold; removing unused images", "capacity", disk.Capacity, "available", disk.Available)
	var failed []string
	var errs []error
	for disk.Available < stop {
		unused := slices.DeleteFunc(c.usageTable.removable(now), func(digest string) bool { return slices.Contains(failed, digest) })
		if len(unused) == 0 && threshold > 0 && disk.Available >= threshold {
			break // The condition DiskLow reports that.
		}
		if len(unused) == 0 {
			return errors.Join(append(errs, fmt.Errorf("cannot free %d more bytes on the image filesystem, "+
				"because the remaining images are in use, too recent or in --images-dir: delete other data or enlarge the filesystem",
				stop-disk.Available))...)
		}
		if err := c.remove(ctx, unused[0]); err != nil {
			failed, errs = append(failed, unused[0]), append(errs, err)
		}
		// Measure again: other images may have come into use, and shared layers make the freed space
		// unpredictable.
		if now, err = c.refresh(ctx); err != nil {
			return err
		}
		if disk, err = c.node.ImageDisk(ctx); err != nil {
			return err
		}
	}
	return errors.Join(errs...)
}

// remove removes all names of an image.
func (c *Collector) remove(ctx context.Context, digest string) error {
	for _, name := range c.usageTable[digest].names {
		if err := c.node.RemoveImage(ctx, name); err != nil {
			return err
		}
		c.logger.Info("removed an image", "image", name)
	}
	return nil
}

// refresh updates the usage table from the runtime.
func (c *Collector) refresh(ctx context.Context) (time.Time, error) {
	begin := time.Now()
	images, err := c.node.Images(ctx)
	if err != nil {
		return time.Time{}, err
	}
	pods, err := c.node.Pods(ctx)
	if err != nil {
		return time.Time{}, err
	}
	var mounted []string
	for _, ref := range c.volumes() {
		if img, err := c.node.Image(ctx, ref); err == nil { // The image may have been removed.
			mounted = append(mounted, img.Ref)
		}
	}
	now := time.Now()
	c.usageTable.refresh(images, pods, slices.AppendSeq(mounted, maps.Keys(c.Archives.pinned())), now)
	present := make([]string, 0, len(images))
	for _, i := range images {
		present = append(present, i.Ref)
	}
	return now, c.records.prune(present, begin)
}
