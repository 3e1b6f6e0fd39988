package network

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// publishedRules returns the function that adds published ports to the host ports of one IP family, for one goroutine.
// It records one event for each Service that lacks an address.
func (m *Manager) publishedRules() func(proxy.Rules, proxy.Options) proxy.Rules {
	var warned map[types.UID]bool
	return func(hostPorts proxy.Rules, options proxy.Options) proxy.Rules {
		rules, conflicts := proxy.WithPublished(hostPorts, m.cfg.Services.List(), m.cfg.EndpointSlices.List(), options, m.confinement.confines)
		if !m.confinement.namespaces.HasSynced() {
			return rules
		}
		before := warned
		warned = map[types.UID]bool{}
		for _, c := range conflicts {
			if !before[c.Service.UID] && !warned[c.Service.UID] {
				m.reportConflict(c)
			}
			warned[c.Service.UID] = true
		}
		return rules
	}
}

func (m *Manager) reportConflict(c proxy.PortConflict) {
	const reason = "PortNotPublished"
	if c.Confined {
		m.cfg.Recorder.Event(c.Service, corev1.EventTypeNormal, reason,
			"The ports are open only on the load balancer's addresses, and not on 127.0.0.1, because the namespace's Pod Security level forbids host ports")
		return
	}
	m.cfg.Recorder.Event(c.Service, corev1.EventTypeWarning, reason,
		"Node %s does not forward %s/%s to the Service, because the port is reserved there, or a process has used it within the last minute",
		m.cfg.NodeName, c.Frontend.Address, c.Frontend.Protocol)
}

// hostPortsAreStable reports whether the rules for host ports depend neither on CNI plugins nor on the sockets of host
// processes. Neither has events.
func (m *Manager) hostPortsAreStable() bool {
	return m.plugins == nil && !slices.ContainsFunc(m.cfg.Services.List(), dockercompat.IsPublished)
}

// watchPublished calls notify when the rules for published ports may have changed, until stop is called.
func (m *Manager) watchPublished(notify func()) (stop func()) {
	competes := func(s *corev1.Service) bool {
		return s != nil && (dockercompat.IsPublished(s) || proxy.HasExternalAddresses(s))
	}
	isPublished := func(slice *discoveryv1.EndpointSlice) bool {
		if slice == nil {
			return false
		}
		s, ok := m.cfg.Services.Get(slice.Namespace, slice.Labels[discoveryv1.LabelServiceName])
		return ok && dockercompat.IsPublished(s)
	}
	stopServices := m.cfg.Services.OnChange(func(old, now *corev1.Service) {
		if competes(old) || competes(now) {
			notify()
		}
	})
	stopSlices := m.cfg.EndpointSlices.OnChange(func(old, now *discoveryv1.EndpointSlice) {
		if isPublished(old) || isPublished(now) {
			notify()
		}
	})
	stopNamespaces := m.confinement.onChange(notify)
	return func() {
		stopNamespaces()
		stopServices()
		stopSlices()
	}
}
