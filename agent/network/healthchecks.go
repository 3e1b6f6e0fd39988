package network

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/healthcheck"
)

// nodeHealthServer returns the server that reports the service proxy's health to external load balancers.
func (m *Manager) nodeHealthServer(runners []*proxy.Runner) *healthcheck.Node {
	network := "tcp4" // The perimeter protects the port only in the families of the pod network.
	switch {
	case m.isDualStack():
		network = "tcp"
	case m.cfg.Plan.IsIPv6():
		network = "tcp6"
	}
	return &healthcheck.Node{
		HealthNetwork: network,
		HealthAddress: healthcheck.HealthAddress, ModeAddress: healthcheck.ModeAddress,
		Mode: m.primaryRules.Mode(), Logger: m.cfg.Logger.With("component", "health checks"),
		Healthy: func() bool {
			return !slices.ContainsFunc(runners, func(r *proxy.Runner) bool { return !r.Healthy() })
		},
		Self: func() *corev1.Node {
			self, _ := m.cfg.Nodes.Get("", m.cfg.NodeName)
			return self
		},
	}
}

// serveHealthChecks serves the Services' healthCheckNodePorts for one IP family. Call the returned function
// after new Service rules have been applied.
func (m *Manager) serveHealthChecks(ctx context.Context, group *errgroup.Group, ipv6 bool, healthy func() bool) (applied func()) {
	network := "tcp4"
	if ipv6 {
		network = "tcp6"
	}
	server := healthcheck.New(healthcheck.Config{
		Network: network, Healthy: healthy, Logger: m.cfg.Logger,
		Failed: func(name types.NamespacedName, port uint16, err error) {
			if s, ok := m.cfg.Services.Get(name.Namespace, name.Name); ok {
				m.cfg.Recorder.Event(s, corev1.EventTypeWarning, "FailedToStartServiceHealthcheck",
					"node %s failed to start healthcheck %q on port %d: %v", m.cfg.NodeName, name.String(), port, err)
			}
		},
	})
	group.Go(func() error { return server.Run(ctx) })
	return func() {
		server.Sync(ctx, healthcheck.Checks(m.cfg.Services.List(), m.cfg.EndpointSlices.List(), m.cfg.NodeName, ipv6))
	}
}

// resumeHealthChecks serves health checks from the checkpoint while the agent waits for a server, provided
// that the kernel still has the Service rules. stop returns when the ports are free.
func (m *Manager) resumeHealthChecks(ctx context.Context, group *errgroup.Group) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	group.Go(func() error {
		defer close(done)
		if !m.awaitResume(ctx, nil) {
			return nil
		}
		var servers errgroup.Group
		healthy, forwards := func() bool { return true }, false
		for _, family := range []nft.Family{nft.IPv4, nft.IPv6} {
			if family.HasTable(proxy.Table) {
				forwards = true
				m.serveHealthChecks(ctx, &servers, family.Table == nft.IPv6.Table, healthy)()
			}
		}
		if mode, err := m.cfg.detectProxyMode(); err == nil && forwards {
			node := &healthcheck.Node{
				HealthAddress: healthcheck.HealthAddress, ModeAddress: healthcheck.ModeAddress, Mode: mode,
				Healthy: healthy, Self: func() *corev1.Node { return new(corev1.Node) }, Logger: m.cfg.Logger.With("component", "health checks"),
			}
			servers.Go(func() error { return node.Run(ctx) })
		}
		return servers.Wait()
	})
	return func() { cancel(); <-done }
}

// healthPortOf returns the health check node port of a Service, which may be nil, or 0.
func healthPortOf(s *corev1.Service) uint16 {
	if s == nil {
		return 0
	}
	return uint16(s.Spec.HealthCheckNodePort)
}

func healthPortsOf(services []*corev1.Service) (ports []uint16) {
	for _, s := range services {
		if port := healthPortOf(s); port != 0 {
			ports = append(ports, port)
		}
	}
	return ports
}
