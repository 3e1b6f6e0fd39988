package network

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod"
)

// podAddresses knows the owner of each IP address that this agent has attached. A container can send its first
// packet before the address is in the cached status of its pod.
type podAddresses struct {
	mu   sync.Mutex
	uids map[netip.Addr]string
}

func (a *podAddresses) uid(addr netip.Addr) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.uids[addr]
}

func (a *podAddresses) set(uid string, addrs []netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.uids, func(_ netip.Addr, owner string) bool { return owner == uid })
	for _, addr := range addrs {
		a.uids[addr] = uid
	}
}

// recordingNetwork keeps podAddresses up to date.
type recordingNetwork struct {
	pod.Network
	addresses *podAddresses
}

// Attach implements pod.Network.
func (n recordingNetwork) Attach(ctx context.Context, podUID, netnsPath string, sysctls map[string]string) ([]netip.Addr, error) {
	addrs, err := n.Network.Attach(ctx, podUID, netnsPath, sysctls)
	n.addresses.set(podUID, addrs)
	return addrs, err
}

// Detach implements pod.Network.
func (n recordingNetwork) Detach(ctx context.Context, podUID, netnsPath string) error {
	n.addresses.set(podUID, nil)
	return n.Network.Detach(ctx, podUID, netnsPath)
}

// namespacesAt returns the namespaces of this node's pods that send DNS queries from an address. Pods in the host's
// network send them from the DNS address itself.
func (m *Manager) namespacesAt(client netip.Addr) []string {
	uid := m.podAddresses.uid(client)
	sends := func(p *corev1.Pod) bool {
		return string(p.UID) == uid || (p.Spec.HostNetwork && client == m.cfg.ClusterDNS)
	}
	var namespaces []string
	for _, p := range m.cfg.Pods.List() {
		if sends(p) && !slices.Contains(namespaces, p.Namespace) {
			namespaces = append(namespaces, p.Namespace)
		}
	}
	return namespaces
}

// podAt returns the pod of this node that has an address in the pod network, or nil.
func (m *Manager) podAt(addr netip.Addr) *corev1.Pod { return m.podWithUID(m.podAddresses.uid(addr)) }

func (m *Manager) podWithUID(uid string) *corev1.Pod {
	for _, p := range m.cfg.Pods.List() {
		if string(p.UID) == uid {
			return p
		}
	}
	return nil
}
