package network

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/agent/network/checkpoint"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/process/wait"
)

// Routes, Service rules, host ports and NetworkPolicies are in the kernel, and an agent leaves them
// alone until a server has responded, unless they are damaged (see repair.go).
// DNS and health checks need the process, so an agent that
// reaches no server serves them from a checkpoint.

// resumeAfter is how long a restarted agent waits for current objects before it uses the checkpoint.
const resumeAfter = time.Second

func checkpointPath(dataDir string) string { return filepath.Join(dataDir, "dns-checkpoint") }

// loadCheckpoint fills the caches before they run.
func (m *Manager) loadCheckpoint() {
	saved, err := checkpoint.Load(checkpointPath(m.cfg.DataDir))
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			m.cfg.Logger.Warn("loading the DNS checkpoint failed", "error", err)
		}
		return
	}
	m.cfg.Services.Preload(saved.Services)
	m.cfg.EndpointSlices.Preload(saved.EndpointSlices)
	m.customDNS.informer.Preload(saved.ConfigMaps)
	m.repairs.load(saved.Applied)
	m.checkpointed = true
}

// resume starts what must not wait for a server. It returns the function that sets up the rest of
// the network, once the node has its pod CIDR.
func (m *Manager) resume(ctx context.Context, group *errgroup.Group) (connect func() (pod.Network, error), err error) {
	if m.cfg.Connect == nil {
		m.repairs.watchKernel(ctx, group)
		m.keepForwarding(ctx, group)
	}
	if m.cfg.Announce != nil {
		group.Go(func() error { return m.announceAddresses(ctx, m.cfg.Announce) })
	}
	if m.cfg.Connect != nil {
		return func() (pod.Network, error) { return m.cfg.Connect(ctx, m.podCIDR) }, nil
	}
	if m.cfg.Overlay == clusternetwork.OverlayWireGuard && m.cfg.CNIDir == "" {
		if m.overlay.encryption, err = loadEncryption(networkDir(m.cfg.DataDir), m.cfg.NodeName); err != nil {
			return nil, err
		}
	}
	m.repairs.resume(m.overlay.privateKey)
	startDNS, err := m.prepareDNS(ctx, group)
	if err != nil {
		return nil, err
	}
	stopChecks := m.resumeHealthChecks(ctx, group)
	return func() (pod.Network, error) { return m.connect(ctx, group, startDNS, stopChecks) }, nil
}

// awaitResume waits until online is closed, and returns false. On a node that ran before, it gives
// up after resumeAfter and returns true: pods may be waiting.
func (m *Manager) awaitResume(ctx context.Context, online <-chan struct{}) (offline bool) {
	var late <-chan time.Time
	if _, err := net.InterfaceByName(podnetwork.DNSDevice); err == nil || m.checkpointed {
		late = time.After(resumeAfter)
	}
	select {
	case <-ctx.Done():
	case <-online:
	case <-late:
		return true
	}
	return false
}

// saveCheckpoints saves the caches, which must be synced, until ctx ends.
func (m *Manager) saveCheckpoints(ctx context.Context) {
	changed := m.repairs.changed
	defer m.cfg.Services.OnChange(func(_, _ *corev1.Service) { wait.Notify(changed) })()
	defer m.cfg.EndpointSlices.OnChange(func(_, _ *discoveryv1.EndpointSlice) { wait.Notify(changed) })()
	defer m.customDNS.informer.OnChange(func(_, _ *corev1.ConfigMap) { wait.Notify(changed) })()
	checkpoint.Keep(ctx, checkpointPath(m.cfg.DataDir), func() checkpoint.Objects {
		return checkpoint.Objects{
			Services: m.cfg.Services.List(), EndpointSlices: m.cfg.EndpointSlices.List(), ConfigMaps: m.customDNS.informer.List(),
			Applied: m.repairs.encode(),
		}
	}, changed, m.cfg.Logger)
}
