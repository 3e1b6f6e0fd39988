package containerd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/containerd/containerd/v2/core/leases"
	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/errdefs"

	"github.com/musterhq/muster/internal/linux/safedir"
)

const (
	// labelLease marks the agent's leases, as opposed to those of `ctr`.
	labelLease = "muster.io/lease"
	// leaseLifetime is containerd's default. It only matters if no agent ever removes the lease.
	leaseLifetime = 24 * time.Hour
	// leaseTimeout bounds creating and deleting a lease, which the caller cannot cancel.
	leaseTimeout = 10 * time.Second
)

// leftovers tracks whether interrupted work may have left anything behind.
type leftovers struct {
	active sync.Map    // IDs of the leases whose work is in progress
	none   atomic.Bool // no other lease exists
	mu     sync.Mutex  // held while leftovers are removed
	mounts sync.Once
}

// leased runs work under a lease, which protects the content and snapshots that work creates from
// garbage collection until an image or a container refers to them. Left to itself, containerd's
// client deletes its lease with the caller's context, so cancelled work would be kept for a day.
func (r *Runtime) leased(ctx context.Context, work func(context.Context) error) (err error) {
	ctx, end, err := r.lease(ctx)
	defer func() { end(err) }()
	if err != nil {
		return err
	}
	return work(ctx)
}

// lease returns a context with a new lease. The caller must call end with the result of its work, or with
// lease's own error.
func (r *Runtime) lease(ctx context.Context) (_ context.Context, end func(error), err error) {
	r.removeLeftovers(ctx)
	id := rand.Text()
	r.leftovers.active.Store(id, nil)
	end = func(err error) {
		var opts []leases.DeleteOpt
		if err != nil { // A retry may need the names of the unfinished snapshots.
			opts = append(opts, leases.SynchronousDelete)
		}
		deleteErr := r.deleteLease(ctx, id, opts...)
		r.leftovers.active.Delete(id)
		if deleteErr != nil {
			r.leftovers.none.Store(false)
		}
	}
	createCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaseTimeout)
	defer cancel()
	_, err = r.client.LeasesService().Create(createCtx, leases.WithID(id), leases.WithLabel(labelLease, "true"), leases.WithExpiration(leaseLifetime))
	if err != nil {
		return ctx, end, fmt.Errorf("create lease: %w", err)
	}
	return leases.WithLease(ctx, id), end, nil
}

func (r *Runtime) deleteLease(ctx context.Context, id string, opts ...leases.DeleteOpt) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaseTimeout)
	defer cancel()
	if err := r.client.LeasesService().Delete(ctx, leases.Lease{ID: id}, opts...); err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("delete lease %s: %w", id, err)
	}
	return nil
}

// removeLeftovers cleans up after an agent that was killed, and after work during which containerd
// stopped. A failure does not keep pods from starting; the next call tries again.
func (r *Runtime) removeLeftovers(ctx context.Context) {
	r.leftovers.mu.Lock()
	defer r.leftovers.mu.Unlock()
	var err error
	r.leftovers.mounts.Do(func() { err = r.resetTempMounts() })
	if !r.leftovers.none.Swap(true) {
		if err = errors.Join(err, r.deleteAbandonedLeases(ctx)); err != nil {
			r.leftovers.none.Store(false)
		}
	}
	if err != nil && ctx.Err() == nil {
		r.cfg.Logger.Warn("cleanup of interrupted image operations failed", "path", r.cfg.Address, "error", err)
	}
}

func (r *Runtime) deleteAbandonedLeases(ctx context.Context) error {
	list, err := r.client.LeasesService().List(ctx, fmt.Sprintf("labels.%q", labelLease))
	if err != nil {
		return fmt.Errorf("list leases: %w", err)
	}
	for _, lease := range list {
		if _, active := r.leftovers.active.Load(lease.ID); active {
			continue
		}
		if err := r.deleteLease(ctx, lease.ID, leases.SynchronousDelete); err != nil {
			return err
		}
	}
	return nil
}

// tempMountsDir is where containerd's client mounts a snapshot to read or chown its files.
func (r *Runtime) tempMountsDir() string { return filepath.Join(r.cfg.StateDir, "mounts") }

// resetTempMounts unmounts what a killed agent left. The location is a setting of the whole
// process; its default is /tmp, where other programs' mounts have the same names.
func (r *Runtime) resetTempMounts() error {
	return errors.Join(safedir.Remove(r.tempMountsDir()), os.MkdirAll(r.cfg.StateDir, 0o711), mount.SetTempMountLocation(r.tempMountsDir()))
}
