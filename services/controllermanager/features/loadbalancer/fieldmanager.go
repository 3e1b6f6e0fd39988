package loadbalancer

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/lbpool"
)

// Manager is this controller's field manager. The last writer owns the addresses, so another load balancer
// that overwrites them keeps its own.
const Manager = lbpool.Manager

// wroteAddresses reports whether this controller wrote the Service's addresses. Without managed fields, that
// is assumed if they are marked as pool addresses, or are all node addresses with port statuses.
func wroteAddresses(s *corev1.Service, nodes map[string]bool) bool {
	if author := lbpool.Author(s); author != "" {
		return author == Manager
	}
	return lbpool.FromPool(&s.Status) || !slices.ContainsFunc(s.Status.LoadBalancer.Ingress, func(in corev1.LoadBalancerIngress) bool {
		return !nodes[in.IP] || len(in.Ports) == 0
	})
}
