package scheduler

import (
	"context"
	"slices"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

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

// sync enables scheduling once the informers have synced.
func (s *Scheduler) sync(ctx context.Context) {
	if allSynced(ctx, s.nodes, s.pods, s.services, s.budgets) && allSynced(ctx, s.others...) {
		close(s.synced)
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
