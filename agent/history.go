package agent

import (
	"context"
	"os"
	"path/filepath"
	"sync"

	"github.com/musterhq/muster/agent/metricshistory"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/timeseries"
)

// openHistory opens the node's metrics history. It returns nil if maxBytes is 0 or the history cannot be opened.
// A disabled history is deleted, because nothing would release its space under disk pressure.
func (a *Agent) openHistory(maxBytes int64) *timeseries.Store {
	dir, logger := filepath.Join(a.cfg.DataDir, "metrics"), a.cfg.Logger.With("component", "metrics history")
	if maxBytes == 0 {
		if err := os.RemoveAll(dir); err != nil {
			logger.Warn("deleting the disabled metrics history failed", "path", dir, "error", err)
		}
		return nil
	}
	store, err := timeseries.Open(timeseries.Config{Dir: dir, MaxBytes: maxBytes, Logger: logger})
	if err != nil {
		logger.Warn("opening the metrics history failed; this node records no metrics until the agent restarts", "path", dir, "error", err)
		return nil
	}
	return store
}

// recordHistory samples the node into store until ctx ends. It returns immediately if store is nil.
func (a *Agent) recordHistory(ctx context.Context, store *timeseries.Store) (err error) {
	if store == nil {
		return nil
	}
	sampler := metricshistory.New(metricshistory.Config{
		Node: a.cfg.NodeName, DataDir: a.cfg.DataDir, Pods: a.podSnapshots, Volumes: a.volumeUsage, ImageDisk: a.cfg.Runtime.ImageDisk,
		Dial: a.cfg.Dialer, Batch: store.NewBatch(), Logger: a.cfg.Logger.With("component", "metrics history"),
	})
	// The store stops last, so that it writes the sampler's final commit.
	storing, stop := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	wg.Go(func() { err = store.Run(storing) })
	sampler.Run(ctx)
	stop()
	wg.Wait()
	return err
}

func (a *Agent) podSnapshots() []pod.Snapshot {
	if manager := a.manager.Load(); manager != nil {
		return manager.Snapshots()
	}
	return nil
}
