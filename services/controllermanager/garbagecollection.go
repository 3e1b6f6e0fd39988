package controllermanager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/garbagecollector"
	"github.com/musterhq/muster/services/controllermanager/internal/kinds"
)

const (
	// kindsInterval is how often the garbage collector repeats discovery, as in Kubernetes. During a rolling
	// upgrade, the result depends on the server.
	kindsInterval = 30 * time.Second
	// kindsRetry is the delay after a discovery error.
	kindsRetry = time.Second
)

// collect runs the garbage collector while this instance is the leader, and restarts it when the served kinds
// change. Its caches hold the metadata of every object, so only the leader has them, and no other controller
// waits for them.
func (m *Manager) collect(ctx context.Context) error {
	for served := m.served(ctx, nil); served != nil; {
		g, running := errgroup.WithContext(ctx)
		g.Go(func() error { return m.collectKinds(running, served) })
		var next []sdk.Kind
		g.Go(func() error {
			next = m.served(running, served)
			return errKindsChanged
		})
		if err := g.Wait(); !errors.Is(err, errKindsChanged) {
			return err
		}
		served = next
	}
	return nil
}

// errKindsChanged stops the collector so that it restarts with the new kinds.
var errKindsChanged = errors.New("the served kinds changed")

// served waits until the served kinds differ from before, and returns them, or nil if ctx is canceled.
func (m *Manager) served(ctx context.Context, before []sdk.Kind) []sdk.Kind {
	wait := time.Duration(0)
	if before != nil {
		wait = kindsInterval
	}
	for m.waitForCRDs(ctx, wait) {
		all, err := kinds.All(ctx, m.cfg.Client)
		all = slices.DeleteFunc(all, isEvent)
		wait = kindsInterval
		switch {
		case err != nil && ctx.Err() == nil:
			m.cfg.Logger.Warn("garbage collector: API discovery failed, retrying", "error", err)
			wait = kindsRetry
		case err == nil && !slices.Equal(typesOf(all), typesOf(before)):
			return all
		}
	}
	return nil
}

// isEvent identifies Events, which Kubernetes does not collect either: they are numerous, expire, and have no owners.
func isEvent(k sdk.Kind) bool {
	return k.Kind == "Event" && (k.Group == "" || k.Group == "events.k8s.io")
}

// crdSettleTime is the quiet period after a CRD change before discovery. Operators install many CRDs.
const crdSettleTime = time.Second

// waitForCRDs waits for d, or until CRDs have changed. It returns false if ctx is canceled.
func (m *Manager) waitForCRDs(ctx context.Context, d time.Duration) bool {
	if d == 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-t.C:
			return true
		case <-m.crdsChanged:
			t.Reset(crdSettleTime)
		}
	}
}

// kindsChanged notifies the collector of a CRD change.
func (m *Manager) kindsChanged() { wait.Notify(m.crdsChanged) }

func typesOf(all []sdk.Kind) []string {
	types := make([]string, len(all))
	for i, k := range all {
		types[i] = k.Type
	}
	slices.SortFunc(types, strings.Compare)
	return types
}

// collectKinds collects the objects of these kinds until ctx is canceled.
func (m *Manager) collectKinds(ctx context.Context, all []sdk.Kind) error {
	caches := controller.NewCaches(controller.CachesConfig{Client: m.cfg.Client, Logger: m.cfg.Logger, TrackMutations: m.cfg.TrackMutations, OmitManagedFields: true})
	runner, err := controller.NewRunner(controller.RunnerConfig{
		Controllers: []controller.Controller{garbagecollector.New(m.client(collectorAccount), caches, m.recorder(collectorAccount), m.deletedOwners, all)},
		Caches:      caches, SpareWorkers: spareWorkers, Logger: m.cfg.Logger,
	})
	if err != nil {
		return fmt.Errorf("garbage collector: %w", err)
	}
	m.collector.Store(runner)
	defer m.collector.Store(nil)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return caches.Run(ctx) })
	g.Go(func() error { return runner.Run(ctx) })
	return g.Wait()
}

// stats returns the statistics of all running controllers.
func (m *Manager) stats() []controller.Stats {
	stats := m.runner.Stats()
	if collector := m.collector.Load(); collector != nil {
		stats = append(stats, collector.Stats()...)
	}
	return stats
}
