package scheduler

import (
	"context"
	"slices"
	"time"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// deviceSyncDelay is how long scheduling waits for the informers of resource.k8s.io after the others have
// synced. An older API server does not serve that group.
const deviceSyncDelay = time.Second

// cached is what the informers have in common.
type cached interface {
	Run(ctx context.Context) error
	WaitSynced(ctx context.Context) error
}

// watch returns an informer with one handler.
func watch[T sdk.AnyObject](s *Scheduler, handler func(old, now T)) cached {
	i := informer.New[T](s.client, informer.Options{Logger: s.cfg.Logger})
	i.OnChange(handler)
	return i
}

// sync enables scheduling, and device allocation, once their informers have synced.
func (s *Scheduler) sync(ctx context.Context) {
	if !allSynced(ctx, s.nodes, s.pods, s.services, s.budgets) || !allSynced(ctx, s.others...) {
		return
	}
	soon, cancel := context.WithTimeout(ctx, deviceSyncDelay)
	defer cancel()
	if allSynced(soon, s.devices...) {
		s.enableDevices()
		close(s.synced)
		return
	}
	close(s.synced)
	if allSynced(ctx, s.devices...) {
		s.enableDevices()
	}
}

func allSynced(ctx context.Context, informers ...cached) bool {
	return !slices.ContainsFunc(informers, func(i cached) bool { return i.WaitSynced(ctx) != nil })
}

// waitSynced waits for the informers that scheduling depends on.
func (s *Scheduler) waitSynced(ctx context.Context) error {
	select {
	case <-s.synced:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
