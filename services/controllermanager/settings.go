package controllermanager

import (
	"context"
	"log/slog"
	"sync"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// settingsWatcher reads the cluster settings for a standalone instance. The controllers have no secret setting, so it
// watches only the two ConfigMaps.
type settingsWatcher struct {
	live *settings.Live
	// synced is closed once live has the cluster's settings.
	synced     chan struct{}
	flags      settings.Values
	set, files *informer.Informer[*corev1.ConfigMap]
	logger     *slog.Logger
}

func newSettingsWatcher(client *sdk.Client, flags settings.Values, logger *slog.Logger) *settingsWatcher {
	watch := func(name string) *informer.Informer[*corev1.ConfigMap] {
		options := informer.Options{Namespace: settings.Namespace, FieldSelector: "metadata.name=" + name, Logger: logger}
		return informer.New[*corev1.ConfigMap](client, options)
	}
	return &settingsWatcher{
		live: settings.NewLive(), synced: make(chan struct{}), flags: flags,
		set: watch(settings.Name), files: watch(settings.FilesName), logger: logger,
	}
}

func (w *settingsWatcher) run(ctx context.Context) error {
	changed := make(chan struct{}, 1)
	signal := func(_, _ *corev1.ConfigMap) { wait.Notify(changed) }
	defer w.set.OnChange(signal)()
	defer w.files.OnChange(signal)()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return w.set.Run(ctx) })
	g.Go(func() error { return w.files.Run(ctx) })
	markSynced := sync.OnceFunc(func() { close(w.synced) })
	running := w.set.WaitSynced(ctx) == nil && w.files.WaitSynced(ctx) == nil
	for running {
		w.resolve()
		markSynced()
		running = wait.For(ctx, changed, wait.Forever)
	}
	return g.Wait()
}

func (w *settingsWatcher) resolve() {
	set, _ := w.set.Get(settings.Namespace, settings.Name)
	files, _ := w.files.Get(settings.Namespace, settings.FilesName)
	overrides, invalid := settings.Read(settings.Objects{ConfigMap: set}, settings.Objects{ConfigMap: files}).Overrides(w.flags)
	for key, err := range invalid {
		w.logger.Warn("a cluster setting is invalid and is ignored", "name", key, "error", err)
	}
	w.live.Set(overrides)
}
