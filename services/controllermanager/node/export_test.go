package node

import (
	"context"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
)

// Hint lets tests play gossip.
func (m *Monitor) Hint(name string) { m.hint(name) }

// WriteLate plays a former leader whose write arrives late.
func (m *Monitor) WriteLate(ctx context.Context, name string, v Verdict) error {
	n, _ := m.nodes.Get("", name)
	return m.write(ctx, n, v, corev1.NodeReady)
}

// Overload reports that the process is short of CPU time.
func (m *Monitor) Overload() { m.stalls.sample(maxQueueDelay) }

// NextCIDR returns the first unallocated pod CIDR of the given prefix length. nodes must be all nodes.
func NextCIDR(cluster netip.Prefix, bits int, nodes []*corev1.Node) (netip.Prefix, error) {
	return newCIDRAllocator(cluster, bits, nodes).take()
}
