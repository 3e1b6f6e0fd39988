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

// leaser creates leases, and removes what interrupted work has left behind.
type leaser struct {
	connection
	active sync.Map    // IDs of the leases whose work is in progress
	none   atomic.Bool // no other lease exists
	mu     sync.Mutex  // held while leftovers are removed
	mounts sync.Once
}

// leased runs work under a lease, which protects the content and snapshots that work creates from
// garbage collection until an image or a container refers to them. Left to itself, containerd's
// client deletes its lease with the caller's context, so cancelled work would be kept for a day.
func (l *leaser) leased(ctx context.Context, work func(context.Context) error) (err error) {
	ctx, end, err := l.lease(ctx)
	defer func() { end(err) }()
	if err != nil {
		return err
	}
	return work(ctx)
}

// lease returns a context with a new lease. The caller must call end with the result of its work, or with
// lease's own error.
func (l *leaser) lease(ctx context.Context) (_ context.Context, end func(error), err error) {
	l.removeLeftovers(ctx)
	id := rand.Text()
	l.active.Store(id, nil)
	end = func(err error) {
		var opts []leases.DeleteOpt
		if err != nil { // A retry may need the names of the unfinished snapshots.
			opts = append(opts, leases.SynchronousDelete)
		}
		deleteErr := l.deleteLease(ctx, id, opts...)
		l.active.Delete(id)
		if deleteErr != nil {
			l.none.Store(false)
		}
	}
	createCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaseTimeout)
	defer cancel()
	_, err = l.client.LeasesService().Create(createCtx, leases.WithID(id), leases.WithLabel(labelLease, "true"), leases.WithExpiration(leaseLifetime))
	if err != nil {
		return ctx, end, fmt.Errorf("create lease: %w", err)
	}
	return leases.WithLease(ctx, id), end, nil
}

func (l *leaser) deleteLease(ctx context.Context, id string, opts ...leases.DeleteOpt) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaseTimeout)
	defer cancel()
	if err := l.client.LeasesService().Delete(ctx, leases.Lease{ID: id}, opts...); err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("delete lease %s: %w", id, err)
	}
	return nil
}

// removeLeftovers cleans up after an agent that was killed, and after work during which containerd
// stopped. A failure does not keep pods from starting; the next call tries again.
func (l *leaser) removeLeftovers(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var err error
	l.mounts.Do(func() { err = l.resetTempMounts() })
	if !l.none.Swap(true) {
		if err = errors.Join(err, l.deleteAbandonedLeases(ctx)); err != nil {
			l.none.Store(false)
		}
	}
	if err != nil && ctx.Err() == nil {
		l.cfg.Logger.Warn("cleanup of interrupted image operations failed", "path", l.cfg.Address, "error", err)
	}
}

func (l *leaser) deleteAbandonedLeases(ctx context.Context) error {
	list, err := l.client.LeasesService().List(ctx, fmt.Sprintf("labels.%q", labelLease))
	if err != nil {
		return fmt.Errorf("list leases: %w", err)
	}
	for _, lease := range list {
		if _, active := l.active.Load(lease.ID); active {
			continue
		}
		if err := l.deleteLease(ctx, lease.ID, leases.SynchronousDelete); err != nil {
			return err
		}
	}
	return nil
}

// tempMountsDir is where containerd's client mounts a snapshot to read or chown its files.
func (l *leaser) tempMountsDir() string { return filepath.Join(l.cfg.StateDir, "mounts") }

// resetTempMounts unmounts what a killed agent left. The location is a setting of the whole
// process; its default is /tmp, where other programs' mounts have the same names.
func (l *leaser) resetTempMounts() error {
	return errors.Join(safedir.Remove(l.tempMountsDir()), os.MkdirAll(l.cfg.StateDir, 0o711), mount.SetTempMountLocation(l.tempMountsDir()))
}
