package heartbeat

import (
	"context"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

const (
	// releaseTimeout limits one attempt to release a Lease, and releaseRetry is the delay before the next.
	releaseTimeout, releaseRetry = 10 * time.Second, 250 * time.Millisecond
	// recheck is how often a Lease without heartbeats is read although the Leases have not changed.
	recheck = time.Minute
)

// Run releases the Leases whose heartbeats have ended, until ctx ends. Every server does so, and the first succeeds.
func (s *Service) Run(ctx context.Context) error {
	ctx = access.AsServer(ctx, s.config.Name, "lease-heartbeats")
	var watchers sync.WaitGroup
	for name, timer := range s.timers {
		watchers.Go(func() { s.watch(ctx, s.target(name), timer) })
	}
	watchers.Wait()
	return nil
}

func (s *Service) watch(ctx context.Context, target objects.Target, timer *timer) {
	store := s.config.Replica.Store()
	for ctx.Err() == nil {
		after := store.View().Revision()
		next := s.check(ctx, target, timer)
		if next == 0 {
			wait.Sleep(ctx, releaseRetry)
			continue
		}
		waiting, cancel := context.WithTimeout(ctx, next)
		store.WaitChange(waiting, target.Kind.StoreResource(), after)
		cancel()
	}
}

// check releases a Lease if it has expired. It returns the time until the Lease can expire, or 0 after a release.
func (s *Service) check(ctx context.Context, target objects.Target, timer *timer) time.Duration {
	stored, err := s.config.Objects.Get(ctx, target, "0")
	if err != nil {
		return recheck
	}
	lease, err := decode(stored)
	if err != nil {
		return recheck
	}
	timeout := timeoutOf(lease)
	if timeout == 0 {
		return recheck
	}
	left := timer.left(stored.Revision, timeout)
	if left == 0 {
		s.release(ctx, target, lease)
	}
	return left
}

func (s *Service) release(ctx context.Context, target objects.Target, lease *coordinationv1.Lease) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	holder := ptr.Deref(lease.Spec.HolderIdentity, "")
	clearHolder(lease)
	_, err := s.config.Objects.Update(ctx, target, lease, false)
	if err == nil {
		s.config.Logger.Info("released a leader lease whose holder sends no heartbeats", "lease", target.Name, "holder", holder)
	} else if !apierrors.IsConflict(err) {
		s.config.Logger.Debug("leader lease not released", "lease", target.Name, "error", err)
	}
}
