// Package csi is the node side of the Container Storage Interface. It registers drivers, and stages,
// publishes, expands and measures their volumes at kubelet's paths.
package csi

import (
	"context"
	"log/slog"
	"sync"

	"google.golang.org/grpc"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/agent/plugin"
	"github.com/musterhq/muster/agent/volume/kubeletdir"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// Events records events on pods and PVCs.
type Events interface {
	Event(obj sdk.Object, eventType, reason, format string, args ...any)
}

// Config configures a Manager.
type Config struct {
	NodeName string
	// Dir holds the records. Older agents do not know this directory, so they ignore it after a rollback.
	Dir string
	// Pods is kubelet's pods directory. With the zero value, the node has no CSI drivers.
	Pods   kubeletdir.Pods
	Client *sdk.Client
	// Nodes must include this node's Node. The caller runs it.
	Nodes  *informer.Informer[*corev1.Node]
	Events Events
	// Wake is called when a pod's Mount or Release is worth retrying. It must not block.
	Wake   func(podUID string)
	Logger *slog.Logger
}

// Manager manages this node's CSI drivers and their volumes. It is safe for concurrent use. The zero value is a
// node without drivers.
type Manager struct {
	cfg      Config
	expander expander
	// csiDrivers runs only after the first driver has registered.
	csiDrivers   *informer.Informer[*storagev1.CSIDriver]
	watchOnce    sync.Once
	dial         func(socket string, options ...grpc.DialOption) (*grpc.ClientConn, error)
	requestToken func(context.Context, *sdk.Client, string, string, *authenticationv1.TokenRequest) (*authenticationv1.TokenRequest, error)
	// writing holds a value while the Node or the CSINode is written. No driver is called meanwhile.
	writing chan struct{}
	// nodeStale and queued wake syncNodes and Run.
	nodeStale, queued signal

	// mu is never held during I/O.
	mu sync.Mutex
	// drivers has each driver's instances, the newest last. A driver without instances has deregistered.
	drivers map[string][]*instance
	volumes map[string]*volume // by uniqueName
	queue   []func(context.Context)
}

// New loads the volumes that earlier processes recorded.
func New(cfg Config) (*Manager, error) {
	if cfg.Pods.Dir == "" {
		return &Manager{}, nil
	}
	m := &Manager{
		cfg: cfg, csiDrivers: informer.New[*storagev1.CSIDriver](cfg.Client, informer.Options{Logger: cfg.Logger}),
		expander: expander{nodeName: cfg.NodeName, api: cfg.Client, events: cfg.Events, pods: cfg.Pods},
		dial:     plugin.Dial, requestToken: sdk.RequestToken,
		writing: make(chan struct{}, 1), nodeStale: newSignal(), queued: newSignal(),
		drivers: map[string][]*instance{}, volumes: map[string]*volume{},
	}
	volumes, err := load(cfg.Dir, cfg.Logger)
	if err != nil {
		return nil, err
	}
	if err := verifyMounts(volumes, cfg.Pods.Root()); err != nil {
		return nil, err
	}
	for _, v := range volumes {
		m.add(v)
	}
	return m, nil
}

// Run works until ctx ends, and leaves the volumes mounted.
func (m *Manager) Run(ctx context.Context) {
	if m.cfg.Pods.Dir == "" {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer m.cfg.Nodes.OnChange(m.nodeChanged)()
	wg.Go(func() { m.syncNodes(ctx) })
	for wait.For(ctx, m.queued, wait.Forever) {
		m.mu.Lock()
		queue := m.queue
		m.queue = nil
		m.mu.Unlock()
		for _, f := range queue {
			wg.Go(func() { f(ctx) })
		}
	}
}

// start makes Run call f in a new goroutine. The lock is held.
func (m *Manager) start(f func(context.Context)) {
	m.queue = append(m.queue, f)
	m.queued.send()
}

// add starts to manage a volume. The lock is held.
func (m *Manager) add(v *volume) {
	v.wake, v.measure, v.changed = newSignal(), newSignal(), make(chan struct{})
	m.volumes[v.uniqueName()] = v
	m.start(func(ctx context.Context) { m.reconcile(ctx, v) })
}

// locked calls f with the lock held, and then wakes the pod workers that wait for the volume.
func (m *Manager) locked(v *volume, f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
	close(v.changed)
	v.changed = make(chan struct{})
}

// signal wakes one goroutine. A signal that is sent while the goroutine is busy is not lost.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() { wait.Notify(s) }
