package controllermanager

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/garbagecollector"
	"github.com/musterhq/muster/services/controllermanager/internal/rootca"
	"github.com/musterhq/muster/services/controllermanager/namespace"
)

const (
	// cleanUpTimeout ends a cleanup that does not become idle.
	cleanUpTimeout = 3 * time.Minute
	// idleSeconds is how long a cleanup must have nothing to do, because one deletion leads to the next.
	idleSeconds = 5
)

// CleanUp runs only the garbage collector and the namespace controller, until they have finished the pending
// deletions. These two cache no pods or workloads, so they can remove what would crash the other controllers.
//
// CleanUp takes no Lease. Its deletions are conditional, and every server must wait for them before it fills its caches.
func CleanUp(ctx context.Context, client *sdk.Client, logger *slog.Logger) error {
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	m := &Manager{cfg: Config{Client: client, Logger: logger}, deletedOwners: garbagecollector.NewDeletedOwners()}
	m.caches = controller.NewCaches(controller.CachesConfig{Client: client, Logger: logger})
	runner, err := controller.NewRunner(controller.RunnerConfig{
		Controllers: []controller.Controller{namespace.New(client, m.caches, rootca.Fixed(nil))}, Caches: m.caches, Logger: logger,
	})
	if err != nil {
		return fmt.Errorf("clean up: %w", err)
	}
	m.runner = runner
	recorder := m.recorder(collectorAccount)
	ctx, stop := context.WithTimeout(ctx, cleanUpTimeout)
	defer stop()
	g, ctx := errgroup.WithContext(ctx)
	for _, run := range []func(context.Context) error{m.caches.Run, m.runner.Run, recorder.Run, m.collect} {
		g.Go(func() error { return run(ctx) })
	}
	m.awaitIdle(ctx)
	stop()
	return g.Wait()
}

func (m *Manager) awaitIdle(ctx context.Context) {
	busy := func(s controller.Stats) bool { return !s.Idle }
	for idle := 0; idle < idleSeconds && wait.Sleep(ctx, time.Second); {
		idle++
		if m.collector.Load() == nil || slices.ContainsFunc(m.stats(), busy) {
			idle = 0
		}
	}
}
