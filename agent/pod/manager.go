// Package pod runs the pods that are assigned to this node. Each pod has a worker that reconciles the pod's
// spec with the state in the container runtime, and reports the pod's status.
package pod

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/logs"
	"github.com/musterhq/muster/agent/pod/admission"
	"github.com/musterhq/muster/agent/pod/allocation"
	"github.com/musterhq/muster/agent/pod/apicache"
	"github.com/musterhq/muster/agent/pod/containerconfig"
	"github.com/musterhq/muster/agent/pod/env"
	"github.com/musterhq/muster/agent/pod/volumes"
	"github.com/musterhq/muster/agent/probe"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/kubeletdir"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/sdk"
)

// Network assigns IPs to pods. Both methods are idempotent.
type Network interface {
	// Attach returns the pod's IPs, one for each IP family. It sets the sysctls after creating the interface
	// to which they apply.
	Attach(ctx context.Context, podUID, netnsPath string, sysctls map[string]string) ([]netip.Addr, error)
	Detach(ctx context.Context, podUID, netnsPath string) error
}

// API is the part of the Kubernetes API that pods need. A missing object is a Kubernetes NotFound error.
type API interface {
	// UpdateStatus writes a pod's status, even if the pod has changed since its resourceVersion, and returns
	// the new resourceVersion.
	UpdateStatus(ctx context.Context, pod *corev1.Pod) (resourceVersion string, err error)
	// Delete deletes a terminated pod, with its UID as a precondition.
	Delete(ctx context.Context, pod *corev1.Pod) error
	RuntimeClass(ctx context.Context, name string) (*nodev1.RuntimeClass, error)
	apicache.API
}

// Runtime is the part of a container runtime that runs pods.
type Runtime interface {
	runtime.Sandboxes
	runtime.Containers
}

// Volumes mounts the volumes that outlive pods.
type Volumes interface {
	volumes.Mounter
	containerconfig.Volumes
	// Halt unmounts the CSI volumes of stopped pods before a node shutdown.
	Halt(ctx context.Context, podUIDs []string)
	// Abandon records that a pod was deleted from the API but may still run. Until Release, other pods cannot
	// mount the volumes that it writes to.
	Abandon(podUID string)
	// Pods returns the UIDs of the pods that have volumes, including those from before an agent restart.
	Pods() []string
}

// Events records what happens to pods.
type Events interface {
	Event(obj sdk.Object, eventType, reason, format string, args ...any)
}

// Config is the configuration that all pods on a node share.
type Config struct {
	NodeName string
	// NodeIPs returns the node's IPs, one for each IP family. Call ResyncStatuses after they change.
	NodeIPs func() []netip.Addr
	// Dir holds a directory for each pod, Logs their logs.
	Dir  string
	Logs logs.Store
	// KubeletPods is where backup tools look for volumes.
	KubeletPods kubeletdir.Pods
	// BindDir is where subPaths are mounted while a container starts. It must not be inside Dir.
	BindDir      string
	CgroupParent string
	// ClusterDomain and ClusterDNS go into each pod's resolv.conf. Without ClusterDNS, pods get the host's
	// name servers.
	ClusterDomain string
	ClusterDNS    []netip.Addr
	// Allocatable is what pods can request in total. It stands in for limits that are not set.
	Allocatable corev1.ResourceList
	// Capacity is what the machine has. OOM scores are relative to its memory.
	Capacity corev1.ResourceList
	// Node returns this node's Node for admission, possibly from a cache if cached is set. If it is
	// nil, the node has no labels and no taints.
	Node func(ctx context.Context, cached bool) (*corev1.Node, error)
	// SELinux is true if the host runs SELinux. A container that requests a label gets an event there.
	SELinux bool
	// AppArmor is true if the host can enforce AppArmor profiles. Otherwise pods that request one are
	// rejected.
	AppArmor bool
	// SeccompDir holds the files that seccomp profiles of type Localhost name.
	SeccompDir string
	// UnsafeSysctls are names and patterns that pods may set in addition to the safe sysctls.
	UnsafeSysctls []string
	// RuntimeName prefixes container IDs: "containerd".
	RuntimeName string
	// NodeReady reports whether the Node is Ready; nil means always. While it is not, pods that the node
	// controller marked unready stay so.
	NodeReady func() bool
	// AwaitResume blocks while a pod is paused for a volume snapshot, and reports whether it was paused after a
	// time. It may be nil.
	AwaitResume func(ctx context.Context, podUID string, since time.Time) bool
	// AssignedPods lists the pods that are assigned to the node. It may be nil.
	AssignedPods func() []*corev1.Pod
	// RejectReason returns why the node rejects a new pod, or "" if it admits the pod. Nil admits all pods.
	RejectReason func(pod *corev1.Pod) string
	Runtime      Runtime
	Images       image.Store
	// Credentials reads the node's credential files and runs the image credential providers. It may be nil.
	Credentials *image.Providers
	// Archives loads the images directory. It may be nil.
	Archives *image.Directory
	// Pulled records which pods may use which images; nil keeps the records in memory.
	Pulled   *image.Records
	Network  Network
	Volumes  Volumes
	API      API
	Services env.Services
	Events   Events
	// Devices provide the devices of extended resources and ResourceClaims.
	Devices []device.Provider
	// NewTrap returns the trap of a pod's network namespace, which calls wake at a connection and must not be
	// blocked by it. If NewTrap is nil, no pod sleeps.
	NewTrap func(netns string, wake func()) Trap
	// Call replaces network probes in simulations, and is nil otherwise.
	Call func(ip string) error
	// Probes counts container probes. It may be nil.
	Probes *probe.Metrics
	// Metrics records pod latencies. It may be nil.
	Metrics *Metrics
	Logger  *slog.Logger
}

// Manager runs the workers. Set, Remove and Synced may be called before Run.
type Manager struct {
	cfg       Config
	ledger    *allocation.Ledger
	crash     *image.Backoff
	synced    chan struct{}
	admission *admission.Queue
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
		cfg: cfg, crash: image.NewBackoff(10*time.Second, 5*time.Minute),
		synced: make(chan struct{}), workers: make(map[string]*worker),
	}
	m.ledger = allocation.New(allocation.Config{
		Dir: cfg.Dir, Allocatable: cfg.Allocatable, Granted: m.wake, Logger: cfg.Logger,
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
func (m *Manager) ResyncStatuses() { m.wakeAll() }

// Resync syncs one pod, if the node has it.
func (m *Manager) Resync(podUID string) { m.wake(podUID) }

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
	for wait := 100 * time.Millisecond; ; wait = min(2*wait, 5*time.Second) {
		err := m.cfg.Runtime.Events(ctx, func(e runtime.Event) {
			wait = 100 * time.Millisecond
			if e.PodUID == "" {
				m.wakeAll()
				return
			}
			if !e.OOM {
				m.wake(e.PodUID)
			}
		})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		m.cfg.Logger.Warn("watching container runtime events failed", "error", err)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
	}
}

func (m *Manager) wake(uid string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if w, ok := m.workers[uid]; ok {
		w.poke()
	}
}

func (m *Manager) wakeAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.workers {
		w.poke()
	}
}

// RetryVolumes syncs a pod whose volume has been mounted or unmounted in the background.
func (m *Manager) RetryVolumes(podUID string) { m.wake(podUID) }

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
