// Package pod runs the pods that are assigned to this node. Each pod has a worker that reconciles the pod's
// spec with the state in the container runtime, and reports the pod's status.
package pod

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/pod/admission"
	"github.com/musterhq/muster/agent/pod/allocation"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/imagefill"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/process/wait"
)

// Manager runs the workers. Set, Remove and Synced may be called before Run.
type Manager struct {
	cfg       Config
	ledger    *allocation.Ledger
	crash     *image.Backoff
	filler    *imagefill.Filler
	synced    chan struct{}
	admission *admission.Queue
	// orphansKnown is closed once every pod in the runtime has a worker.
	orphansKnown chan struct{}
	// signer is the ID of the key that must have signed all tokens; nil accepts any.
	signer atomic.Pointer[string]
	once   sync.Once
	listed time.Time // when resync last listed the runtime's pods

	mu      sync.Mutex
	ctx     context.Context // Run's; nil before it
	puller  *image.Puller
	workers map[string]*worker
	wg      sync.WaitGroup
}

// resyncInterval is how often every pod is synced without an event. It is only a safety net.
const resyncInterval = time.Minute

// New returns a Manager, which Run starts.
func New(cfg Config) *Manager {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Pulled == nil {
		cfg.Pulled, _ = image.OpenRecords("") // reads nothing
	}
	m := &Manager{
		cfg: cfg, crash: image.NewBackoff(10*time.Second, 5*time.Minute), filler: &imagefill.Filler{Node: cfg.NodeName},
		synced: make(chan struct{}), orphansKnown: make(chan struct{}), workers: make(map[string]*worker),
	}
	m.ledger = allocation.New(allocation.Config{
		Dir: cfg.Dir, Allocatable: cfg.Allocatable, Granted: m.Resync, Logger: cfg.Logger,
	})
	m.admission = admission.New(admission.Config{
		Ledger: m.ledger, Synced: m.synced, AssignedPods: cfg.AssignedPods, Node: cfg.Node, RejectReason: cfg.RejectReason,
		Devices: cfg.Devices, UnsafeSysctls: cfg.UnsafeSysctls, AppArmor: cfg.AppArmor,
	})
	return m
}

// Set adds a pod that is assigned to this node, or updates it.
func (m *Manager) Set(pod *corev1.Pod) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if w := m.worker(string(pod.UID), pod.Namespace+"/"+pod.Name); w != nil {
		m.ledger.Add(pod)
		w.set(pod)
	}
}

// ResyncStatuses compares every pod's status with the stored one, and corrects what the node controller wrote
// while the node was NotReady.
func (m *Manager) ResyncStatuses() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.workers {
		w.poke()
	}
}

// Resync syncs one pod, if the node has it.
func (m *Manager) Resync(podUID string) {
	if w := m.lookUp(podUID); w != nil {
		w.poke()
	}
}

// Remove removes a pod that is no longer in the cluster.
func (m *Manager) Remove(podUID string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if w, ok := m.workers[podUID]; ok {
		m.cfg.Volumes.Abandon(podUID)
		w.markGone()
	}
}

// Synced signals that Set was called for every pod of this node. All other pods on the node are orphans, and
// are removed.
func (m *Manager) Synced() {
	m.once.Do(func() {
		m.ledger.Complete()
		m.mu.Lock()
		for _, uid := range m.cfg.Volumes.Pods() {
			if _, ok := m.workers[uid]; !ok {
				m.cfg.Volumes.Abandon(uid)
			}
		}
		for _, provider := range m.cfg.Devices {
			for _, uid := range provider.Pods() {
				if _, ok := m.workers[uid]; ok {
					continue
				}
				if w := m.worker(uid, "unknown"); w != nil {
					w.markGone()
				}
			}
		}
		m.mu.Unlock()
		close(m.synced)
	})
}

// worker returns the pod's worker, which it creates if necessary, or nil while Run is stopping. The lock is
// held.
func (m *Manager) worker(uid, name string) *worker {
	if w, ok := m.workers[uid]; ok {
		return w
	}
	if m.ctx != nil && m.ctx.Err() != nil {
		return nil
	}
	w := newWorker(m, uid, name)
	m.workers[uid] = w
	m.admission.Add(uid)
	if m.ctx != nil {
		m.spawn(w)
	}
	return w
}

func (m *Manager) spawn(w *worker) {
	ctx := m.ctx
	w.containers.images.puller = m.puller
	m.wg.Go(func() {
		w.run(ctx)
		m.mu.Lock()
		if m.workers[w.UID] == w {
			delete(m.workers, w.UID)
			m.admission.Remove(w.UID)
		}
		m.mu.Unlock()
		if ctx.Err() == nil { // Otherwise the pod still runs and keeps its allocation.
			m.ledger.Remove(w.UID)
			m.wakeQueued()
		}
	})
}

// Run works until ctx ends and leaves the pods running.
func (m *Manager) Run(ctx context.Context) error {
	if m.cfg.BindDir != "" { // An agent that was killed may have left mounts.
		if err := safedir.Remove(m.cfg.BindDir); err != nil {
			return err
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	m.mu.Lock()
	m.ctx, m.puller = ctx, image.NewPuller(ctx, recoveringStore{m.cfg.Images, m.cfg.Logger}, m.cfg.Pulled)
	m.puller.Providers, m.puller.Archives = m.cfg.Credentials, m.cfg.Archives
	for _, w := range m.workers {
		m.spawn(w)
	}
	m.mu.Unlock()
	group.Go(func() error { return m.watchRuntime(ctx) })
	group.Go(func() error { return m.resync(ctx) })
	group.Go(func() error { return m.watchLimits(ctx) })
	err := group.Wait()
	m.mu.Lock()
	m.ctx = nil // No worker is added after this.
	m.mu.Unlock()
	m.wg.Wait()
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// watchRuntime wakes the workers whose containers changed. It reconnects with backoff while the runtime is
// unavailable.
func (m *Manager) watchRuntime(ctx context.Context) error {
	backoff := wait.Backoff{Initial: 100 * time.Millisecond, Max: 5 * time.Second}
	for {
		err := m.cfg.Runtime.Events(ctx, func(e runtime.Event) {
			backoff.Reset()
			if e.PodUID == "" {
				m.ResyncStatuses()
				return
			}
			if !e.OOM {
				m.Resync(e.PodUID)
			}
		})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		m.cfg.Logger.Warn("watching container runtime events failed", "error", err)
		if !wait.Sleep(ctx, backoff.Next()) {
			return ctx.Err()
		}
	}
}

// RenewTokens replaces the pods' tokens with tokens signed by keyID. Its error names a pod that still has an
// old token. Terminating pods keep their tokens.
func (m *Manager) RenewTokens(keyID string) error {
	m.signer.Store(&keyID)
	m.mu.Lock()
	workers := slices.Collect(maps.Values(m.workers))
	m.mu.Unlock()
	var stale []string
	for _, w := range workers {
		if pod := w.latest(); pod != nil && pod.DeletionTimestamp == nil && !w.finished.Load() && w.objects.TokensOutdated() {
			stale = append(stale, pod.Namespace+"/"+pod.Name)
			w.poke()
		}
	}
	if len(stale) > 0 {
		return fmt.Errorf("pod %s has a token signed by the old key", slices.Min(stale))
	}
	return nil
}

// Redact removes a pod's Secret values from a text. It returns "" if the pod is unknown.
func (m *Manager) Redact(podUID, text string) string {
	w := m.lookUp(podUID)
	if w == nil {
		return ""
	}
	return w.Secrets.Redact(text)
}

func (m *Manager) lookUp(uid string) *worker {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.workers[uid]
}
