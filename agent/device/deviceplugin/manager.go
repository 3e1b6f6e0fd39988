// Package deviceplugin implements kubelet's side of the device plugin API, v1beta1. A plugin lists the devices
// of an extended resource, and describes how a container gets access to the devices that the agent chose.
package deviceplugin

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/internal/process/keylock"
	"github.com/musterhq/muster/internal/process/wait"
)

// defaultGrace is kubelet's.
const defaultGrace = 5 * time.Minute

// Config configures a Manager.
type Config struct {
	// Dir holds the allocations, and the names of the resources that have a plugin.
	Dir    string
	BootID string
	// Pods lists the pods that are assigned to the node.
	Pods    func() []*corev1.Pod
	Workers device.Workers
	// Changed is called when the result of Counts may have changed. It must not block.
	Changed func()
	// Grace is how long a resource keeps its capacity without a plugin, and how long pods wait for the
	// plugin. 0 means five minutes.
	Grace  time.Duration
	Logger *slog.Logger
}

// Device is one unit of a resource.
type Device struct {
	ID        string  `json:"id"`
	NUMANodes []int64 `json:"numaNodes,omitempty"`
}

// inventory is the state of a resource. It is replaced, never modified.
type inventory struct {
	// plugin is nil while the resource has none. No device is healthy then.
	plugin  *endpoint
	devices map[string]Device
	healthy sets.Set[string]
	// deadline is the end of the grace period of a resource without a plugin.
	deadline time.Time
}

// Manager is the device.Provider and the plugin.Handler for device plugins.
type Manager struct {
	cfg     Config
	started time.Time
	pods    *device.Records[allocations] // by UID
	// known has the names in resources, so that a restarted agent can distinguish the resources whose plugins
	// have not registered yet from those that an administrator added to the Node.
	known *device.Records[struct{}]
	// allocating has a lock for each resource, which is held from the choice of devices until it is recorded.
	allocating keylock.Locks
	registered chan *endpoint

	mu        sync.Mutex
	endpoints []*endpoint // oldest first
	resources map[corev1.ResourceName]inventory
}

// New reads the state of the previous agent.
func New(cfg Config) (*Manager, error) {
	cfg.Grace = cmp.Or(cfg.Grace, defaultGrace)
	m := &Manager{cfg: cfg, started: time.Now(), registered: make(chan *endpoint), resources: map[corev1.ResourceName]inventory{}}
	var err error
	if m.pods, err = device.OpenRecords[allocations](filepath.Join(cfg.Dir, "pods")); err != nil {
		return nil, err
	}
	if m.known, err = device.OpenRecords[struct{}](filepath.Join(cfg.Dir, "resources")); err != nil {
		return nil, err
	}
	for name := range m.known.All() {
		m.resources[corev1.ResourceName(name)] = inventory{deadline: m.started.Add(cfg.Grace)}
	}
	return m, nil
}

// Run follows the registered plugins until ctx ends.
func (m *Manager) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	for name := range m.inventories() {
		wg.Go(func() { m.expire(ctx, name) })
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case e := <-m.registered:
			watching := m.add(ctx, e)
			wg.Go(func() {
				m.watch(watching, e)
				if ctx.Err() == nil {
					m.remove(e)
					m.expire(ctx, e.resource)
				}
			})
		}
	}
}

func (m *Manager) inventories() map[corev1.ResourceName]inventory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.resources)
}

func (m *Manager) inventory(name corev1.ResourceName) (inv inventory, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	inv, known = m.resources[name]
	return inv, known
}

// update applies a change to the endpoints, and takes the resource's devices from the newest plugin that has
// listed its devices. During a rolling update a resource has two plugins.
func (m *Manager) update(name corev1.ResourceName, change func()) {
	m.mu.Lock()
	change()
	old, known := m.resources[name]
	now := old
	if old.plugin != nil {
		now = inventory{devices: old.devices, deadline: time.Now().Add(m.cfg.Grace)}
	}
	for _, e := range m.endpoints {
		if e.resource == name && e.devices != nil {
			now = inventory{plugin: e, devices: e.devices, healthy: e.healthy}
		}
	}
	if !known && now.plugin != nil {
		if err := m.known.Put(string(name), struct{}{}); err != nil {
			m.cfg.Logger.Warn("recording a device plugin's resource failed", "resource", name, "error", err)
		}
	}
	if known || now.plugin != nil {
		m.resources[name] = now
	}
	m.mu.Unlock()
	m.cfg.Changed()
	switch {
	case old.plugin == nil && now.plugin != nil:
		m.cfg.Workers.ResyncStatuses()
	case !old.healthy.Equal(now.healthy):
		for uid, pod := range m.pods.All() {
			if _, ok := pod[name]; ok {
				m.cfg.Workers.Resync(uid)
			}
		}
	}
}

// expire drops the capacity of a resource whose plugin does not return within the grace period. The resource
// stays known while a pod requests it, because such a pod would otherwise start without its devices.
func (m *Manager) expire(ctx context.Context, name corev1.ResourceName) {
	lost, known := m.inventory(name)
	if !known || lost.plugin != nil {
		return
	}
	for delay, again := time.Until(lost.deadline), true; again; delay = m.cfg.Grace {
		if !wait.Sleep(ctx, delay) {
			return
		}
		again = m.drop(name, lost.deadline)
		m.cfg.Changed()
	}
}

// drop reports whether the resource remains, and is still in the same absence of its plugin.
func (m *Manager) drop(name corev1.ResourceName, deadline time.Time) (remains bool) {
	requested := slices.ContainsFunc(m.cfg.Pods(), func(pod *corev1.Pod) bool {
		return device.Active(pod) && slices.Contains(requests(pod), name)
	})
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.resources[name].deadline.Equal(deadline) {
		return false
	}
	if requested || m.known.Delete(string(name)) != nil {
		m.resources[name] = inventory{deadline: deadline}
		return true
	}
	delete(m.resources, name)
	return false
}

// Counts returns the Node's capacity and allocatable amounts of the plugins' resources.
func (m *Manager) Counts() (capacity, allocatable corev1.ResourceList) {
	capacity, allocatable = corev1.ResourceList{}, corev1.ResourceList{}
	for name, inv := range m.inventories() {
		capacity[name] = *resource.NewQuantity(int64(len(inv.devices)), resource.DecimalSI)
		allocatable[name] = *resource.NewQuantity(int64(len(inv.healthy)), resource.DecimalSI)
	}
	return capacity, allocatable
}

// Allocatable returns the healthy devices, including those that pods have.
func (m *Manager) Allocatable() map[corev1.ResourceName][]Device {
	out := map[corev1.ResourceName][]Device{}
	for name, inv := range m.inventories() {
		out[name] = inv.describe(sets.List(inv.healthy))
	}
	return out
}

func (inv inventory) describe(ids []string) []Device {
	out := make([]Device, len(ids))
	for i, id := range ids {
		out[i] = inv.devices[id]
	}
	return out
}
