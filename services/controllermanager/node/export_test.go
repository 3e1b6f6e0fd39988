package node

import (
	"net/netip"

	corev1 "k8s.io/api/core/v1"
)

// Hint lets tests play gossip.
func (m *Monitor) Hint(name string) { m.hint(name) }

// Overload reports that the process is short of CPU time.
func (m *Monitor) Overload() { m.stalls.sample(maxQueueDelay) }

// NextCIDR returns the first unallocated pod CIDR of the given prefix length. nodes must be all nodes.
func NextCIDR(cluster netip.Prefix, bits int, nodes []*corev1.Node) (netip.Prefix, error) {
	return newCIDRAllocator(cluster, bits, nodes).take()
}
