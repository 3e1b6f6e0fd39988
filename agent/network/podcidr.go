package network

import (
	"context"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// podCIDRWarnAfter is how long a node waits for its pod CIDR before it logs a warning.
const podCIDRWarnAfter = 10 * time.Second

// awaitPodCIDR waits until the node controller has assigned this node a pod CIDR.
func (m *Manager) awaitPodCIDR(ctx context.Context) (netip.Prefix, error) {
	found := make(chan netip.Prefix, 1)
	remove := m.cfg.Nodes.OnChange(func(_, new *corev1.Node) {
		if new == nil || new.Name != m.cfg.NodeName || new.Spec.PodCIDR == "" {
			return
		}
		cidr, err := netip.ParsePrefix(new.Spec.PodCIDR)
		if err != nil {
			m.cfg.Logger.Error("the node's pod CIDR is invalid", "cidr", new.Spec.PodCIDR, "error", err)
			return
		}
		select {
		case found <- cidr:
		default:
		}
	})
	defer remove()
	defer time.AfterFunc(podCIDRWarnAfter, func() {
		m.cfg.Logger.Warn("pods cannot start: the node has no pod CIDR yet; the controller manager assigns it, and `kubectl describe node` shows whether the cluster CIDR is exhausted")
	}).Stop()
	select {
	case cidr := <-found:
		return cidr, nil
	case <-ctx.Done():
		return netip.Prefix{}, ctx.Err()
	}
}

// UnclaimedPodCIDR returns cidr, or "" if another node has it.
func (m *Manager) UnclaimedPodCIDR(cidr string) string {
	for _, n := range m.cfg.Nodes.List() {
		if n.Name != m.cfg.NodeName && n.Spec.PodCIDR == cidr {
			return ""
		}
	}
	return cidr
}
