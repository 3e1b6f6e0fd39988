package enforcer

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/networkpolicy"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// forbiddenRetry is the delay before retrying a watch that a server rejected.
const forbiddenRetry = 5 * time.Second

// runInformer runs an informer until ctx ends, and restarts it when it fails.
func runInformer(ctx context.Context, run func(context.Context) error, logger *slog.Logger, refused func()) {
	for reported := false; ctx.Err() == nil; {
		if err := run(ctx); err != nil && ctx.Err() == nil {
			if !reported {
				logger.Warn("watch for network policy enforcement was rejected; retrying", "error", err)
			}
			reported = true
			refused()
		}
		wait.Sleep(ctx, forbiddenRetry)
	}
}

// watches manages the watches of peer pods on all nodes. Its methods are called from one goroutine.
type watches struct {
	client *sdk.Client
	logger *slog.Logger
	notify func()
	open   map[networkpolicy.Scope]*watch
	group  sync.WaitGroup
}

type watch struct {
	*informer.Informer[*corev1.Pod]
	stop context.CancelFunc
	// settled is closed once the informer has synced, or the servers have rejected the watch.
	settled chan struct{}
}

// set opens watches for the scopes and waits up to timeout for them to sync. It closes obsolete watches only
// afterwards, because until then they may be the only source of a pod.
func (w *watches) set(ctx context.Context, scopes []networkpolicy.Scope, timeout time.Duration) {
	for _, s := range scopes {
		if w.open[s] == nil {
			w.open[s] = w.start(ctx, s)
		}
	}
	late := time.After(timeout)
	for _, s := range scopes {
		select {
		case <-w.open[s].settled:
		case <-late:
			return
		case <-ctx.Done():
			return
		}
	}
	for s, watch := range w.open {
		if !slices.Contains(scopes, s) {
			watch.stop()
			delete(w.open, s)
		}
	}
}

func (w *watches) start(ctx context.Context, s networkpolicy.Scope) *watch {
	ctx, stop := context.WithCancel(ctx)
	pods := informer.New[*corev1.Pod](w.client, informer.Options{Namespace: s.Namespace, LabelSelector: s.Selector, NetworkOnly: true, Logger: w.logger})
	pods.OnChange(func(_, _ *corev1.Pod) { w.notify() })
	settled := make(chan struct{})
	settle := sync.OnceFunc(func() { close(settled) })
	w.group.Go(func() { runInformer(ctx, pods.Run, w.logger, settle) })
	w.group.Go(func() {
		if pods.WaitSynced(ctx) == nil {
			settle()
		}
	})
	return &watch{pods, stop, settled}
}

// pods returns all watched pods, possibly with duplicates.
func (w *watches) pods() []*corev1.Pod {
	var out []*corev1.Pod
	for _, watch := range w.open {
		out = append(out, watch.List()...)
	}
	return out
}
