// Package space decides how much of the volumes' disk Muster may use for copies of volumes. Everything that writes
// to that disk, other than a pod, holds a Lease.
package space

import (
	"context"
	"errors"
	"os"
	"sync"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
)

// Config configures a Keeper. Its functions are optional, and are called concurrently.
type Config struct {
	Local directory.Driver
	// Grants returns the sizes of the node's volumes by handle. known is false while the agent is starting.
	Grants func() (sizes map[string]int64, known bool)
	// Copies returns the copies that the node keeps of other nodes' volumes.
	Copies func() []Grant
	// Reserve returns how many bytes of a disk must stay free so that no pod is evicted.
	Reserve func(ctx context.Context, disk runtime.Disk) int64
	// Trash gives way to everything else.
	Trash Trash
	// Disk measures the free space. Tests replace it.
	Disk func(dir string) (runtime.Disk, error)
}

// Cache is data that only saves time. Its methods are called concurrently, and must not call the Keeper.
type Cache interface {
	// Size returns how many bytes would be free for volumes without the cache.
	Size() int64
	// Release deletes what is not in use.
	Release() error
}

// Trash is deleted data that is still on the disk. Its methods are called concurrently, and must not call the Keeper.
type Trash interface {
	// Size returns how many bytes the trash takes.
	Size() int64
	// Free deletes at least that many bytes. If the trash has fewer, it deletes nothing.
	Free(ctx context.Context, bytes int64)
}

// noCache is an empty Cache and an empty Trash.
type noCache struct{}

func (noCache) Size() int64                 { return 0 }
func (noCache) Release() error              { return nil }
func (noCache) Free(context.Context, int64) {}

// Keeper keeps the space that was granted to volumes free for them. It is safe for concurrent use.
type Keeper struct {
	cfg   Config
	cache Cache

	mu       sync.Mutex
	measured map[string]measurement // by directory
	demand   demand
}

// New returns a Keeper.
func New(cfg Config) *Keeper {
	if cfg.Grants == nil {
		cfg.Grants = func() (map[string]int64, bool) { return nil, true }
	}
	if cfg.Copies == nil {
		cfg.Copies = func() []Grant { return nil }
	}
	if cfg.Reserve == nil {
		cfg.Reserve = func(context.Context, runtime.Disk) int64 { return 0 }
	}
	if cfg.Trash == nil {
		cfg.Trash = noCache{}
	}
	if cfg.Disk == nil {
		cfg.Disk = diskOf
	}
	return &Keeper{cfg: cfg, cache: noCache{}, measured: map[string]measurement{}}
}

// SetCache names the data that is deleted before a request fails. Call it before any other method.
func (k *Keeper) SetCache(c Cache) { k.cache = c }

func (k *Keeper) disk() (runtime.Disk, error) {
	if err := os.MkdirAll(k.cfg.Local.Dir, 0o711); err != nil {
		return runtime.Disk{}, err
	}
	return k.cfg.Disk(k.cfg.Local.Dir)
}

// Write calls do under a lease. If it fails, the caller deletes the request's paths.
func (k *Keeper) Write(ctx context.Context, r Request, do func(context.Context) error) error {
	lease, err := k.Begin(ctx, r)
	if err != nil {
		return err
	}
	defer func() { _ = lease.End() }()
	if err := lease.Do(do); err != nil {
		return err
	}
	return lease.End()
}

// Resume is directory.Driver.Resume under a lease. Data that does not fit is not kept.
func (k *Keeper) Resume(ctx context.Context, handle string, size int64, fill func(ctx context.Context, dir string) error) error {
	leased := func(dir string) error {
		request := Request{Kind: Volume, Handle: handle, Paths: []string{dir}}
		return k.Write(ctx, request, func(ctx context.Context) error { return fill(ctx, dir) })
	}
	return k.cfg.Local.Resume(handle, size, leased, func(err error) bool { return !errors.Is(err, ErrNoSpace) })
}

// MayCache reports whether the cache may stay on the disk while it is not in use.
func (k *Keeper) MayCache(ctx context.Context) bool {
	disk, err := k.disk()
	if err != nil {
		return false
	}
	grants, known := k.grants()
	free := disk.Available - k.cfg.Reserve(ctx, disk)
	if !known || free >= total(grants) {
		return known
	}
	return mayCache(free, k.promised(ctx, grants, false), k.cache.Size())
}

// yielding returns how many bytes of the disk make way for any request.
func (k *Keeper) yielding() int64 { return k.cache.Size() + k.cfg.Trash.Size() }

// Owed returns how many more bytes must be free, without the cache, for all volumes to grow to their sizes.
func (k *Keeper) Owed(ctx context.Context) int64 {
	disk, err := k.disk()
	if err != nil {
		return 0
	}
	grants, _ := k.grants()
	free := disk.Available + k.cache.Size() - k.cfg.Reserve(ctx, disk)
	if k.fit(ctx, grants, free) {
		return 0
	}
	return max(0, k.promised(ctx, grants, false)-free)
}

// Withheld returns how much of a disk's free space cannot be granted to volumes. It is negative if the cache, the
// trash and the optional copies, which make way for new volumes, outweigh the rest.
func (k *Keeper) Withheld(ctx context.Context, disk runtime.Disk) int64 {
	withheld := k.cfg.Reserve(ctx, disk) - k.yielding() - k.lent(ctx)
	if !k.cfg.Local.SharesBlocks() {
		return withheld
	}
	grants, _ := k.grants()
	for _, used := range k.measure(ctx, grants, false) {
		withheld += used.shared
	}
	return withheld
}
