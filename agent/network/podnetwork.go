package network

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/wireguard/paths"
	"github.com/musterhq/muster/agent/pod"
)

// podNetwork assigns IPs to this node's pods. It is the built-in network or CNI plugins.
type podNetwork interface {
	pod.Network
	// PolicyTargets returns the IPs, by pod UID, of the pods whose NetworkPolicies the agent must enforce.
	PolicyTargets() (map[string][]netip.Addr, error)
}

// newPodNetwork sets up the configured network. If the node has switched between the built-in network and CNI
// plugins, its pods get new IPs.
func (m *Manager) newPodNetwork(ctx context.Context, group *errgroup.Group) (podNetwork, error) {
	if m.cfg.CNIDir != "" {
		return m.pluginNetwork(ctx, group)
	}
	if err := removePlugins(ctx, m.cfg.DataDir); err != nil {
		m.cfg.Logger.Warn("CNI cleanup failed; delete the pods that CNI plugins had attached", "error", err)
	}
	if stop := m.repairs.network.stopResumed; stop != nil {
		stop()
	}
	net, err := podnetwork.New(m.cfg.podNetwork(m.podCIDR, m.secondaryCIDRs(), m.repairs.ledger, m.overlay.privateKey))
	if err != nil {
		return nil, err
	}
	if err := net.Setup(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("set up network: %w", err), net.Close())
	}
	if net.WireGuard() != nil {
		m.overlay.encryption.paths = m.cfg.newPaths(net, m.cfg.Metrics)
	}
	repairs := m.repairs.kernel.Subscribe("pod network", net.Affected)
	repairs.Trigger() // for changes during Setup
	group.Go(func() error {
		loops, ctx := errgroup.WithContext(ctx)
		if m.overlay.encryption != nil {
			loops.Go(func() error { return m.overlay.encryption.paths.Run(ctx) })
		}
		loops.Go(func() error { return m.syncPeers(ctx, net, repairs.Trigger) })
		loops.Go(func() error { repairs.Run(ctx, func() error { return m.repairNetwork(ctx, net) }); return nil })
		return errors.Join(loops.Wait(), net.Close())
	})
	group.Go(func() error { return m.overlay.checkVXLANPorts(ctx) })
	return builtinNetwork{net}, nil
}

func (c *Config) podNetwork(podCIDR netip.Prefix, second podnetwork.Ranges, ledger *nft.Ledger, key func() wgtypes.Key) podnetwork.Config {
	return podnetwork.Config{
		PodCIDR: podCIDR, ClusterCIDR: c.ClusterCIDR, ServiceCIDR: c.ServiceCIDR, Second: second, NodeIP: c.NodeIP,
		Overlay: c.Overlay, StateDir: networkDir(c.DataDir), Sysctls: sysctls(c.DataDir), Logger: c.Logger,
		Port: c.Options.VXLANPort, MTU: c.Options.PodMTU, Ledger: ledger, PrivateKey: key,
		Trusted: c.traffic().Trusted, IsRouter: c.isRouter,
	}
}

// isRouter reports whether a pod of this node may configure its network, as a VPN or a router does. Such a pod exceeds the
// Pod Security level baseline.
func (c *Config) isRouter(podUID string) bool {
	pod := c.podOf(podUID)
	return pod != nil && slices.ContainsFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), administersNetwork)
}

func administersNetwork(container corev1.Container) bool {
	security := container.SecurityContext
	switch {
	case security == nil:
		return false
	case ptr.Deref(security.Privileged, false):
		return true
	case security.Capabilities == nil:
		return false
	}
	return slices.ContainsFunc(security.Capabilities.Add, func(capability corev1.Capability) bool {
		name := strings.TrimPrefix(strings.ToUpper(string(capability)), "CAP_")
		return name == "NET_ADMIN" || name == "ALL"
	})
}

func (c *Config) newPaths(net *podnetwork.Network, metrics prometheus.Registerer) *paths.Manager {
	device := net.WireGuard()
	return paths.New(paths.Config{
		NodeName: c.NodeName, Device: device, Lock: &device.Peers, Servers: c.CurrentServers, Metrics: metrics, Logger: c.Logger,
	})
}

// repairNetwork repairs the pod network of this process.
func (m *Manager) repairNetwork(ctx context.Context, net *podnetwork.Network) error {
	err := net.Repair(ctx)
	if m.overlay.encryption != nil {
		m.overlay.encryption.paths.Wake()
	}
	return err
}

// builtinNetwork is Muster's own pod network.
type builtinNetwork struct{ *podnetwork.Network }

// Attach implements pod.Network.
func (f builtinNetwork) Attach(ctx context.Context, podUID, netnsPath string, sysctls map[string]string) ([]netip.Addr, error) {
	f.Untrack(podUID)
	first, err := f.Network.Attach(ctx, podUID, netnsPath, sysctls)
	if err != nil {
		return nil, err
	}
	f.Track(podnetwork.Attachment{UID: podUID, NetNS: netnsPath, Sysctls: sysctls})
	return valid(first, f.SecondAddress(first)), nil
}

// Detach implements pod.Network.
func (f builtinNetwork) Detach(ctx context.Context, podUID, netnsPath string) error {
	f.Untrack(podUID)
	return f.Network.Detach(ctx, podUID, netnsPath)
}

// PolicyTargets implements podNetwork. It returns all pods.
func (f builtinNetwork) PolicyTargets() (map[string][]netip.Addr, error) {
	allocated, err := f.Allocated()
	out := make(map[string][]netip.Addr, len(allocated))
	for uid, first := range allocated {
		out[uid] = valid(first, f.SecondAddress(first))
	}
	return out, err
}

// valid omits second if it is invalid, as in a single-stack cluster.
func valid[T interface{ IsValid() bool }](first, second T) []T {
	if second.IsValid() {
		return []T{first, second}
	}
	return []T{first}
}
