package network

import (
	"context"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/conntrack"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/process/wait"
)

// connect sets up the network and starts the loops that sync Nodes, Services and EndpointSlices. It returns
// once the first rules are applied. startDNS and stopChecks end the use of the checkpoint.
func (m *Manager) connect(ctx context.Context, group *errgroup.Group, startDNS func() (<-chan struct{}, error), stopChecks func()) (pod.Network, error) {
	group.Go(func() error {
		m.confinement.run(ctx)
		return nil
	})
	net, err := m.newPodNetwork(ctx, group)
	if err != nil {
		return nil, err
	}
	policies, err := m.enforcePolicies(ctx, group, net)
	if err != nil {
		return nil, err
	}
	runner, err := m.proxy(ctx, group)
	if err != nil {
		return nil, err
	}
	runners := []*proxy.Runner{runner}
	if m.isDualStack() {
		second, err := m.secondaryProxy(ctx, group)
		if err != nil {
			return nil, err
		}
		runners = append(runners, second)
	}
	for _, waitSynced := range []func(context.Context) error{m.cfg.Services.WaitSynced, m.cfg.EndpointSlices.WaitSynced, m.cfg.Nodes.WaitSynced} {
		if err := waitSynced(ctx); err != nil {
			return nil, err
		}
	}
	stopChecks()
	group.Go(func() error { return m.nodeHealthServer(runners).Run(ctx) })
	ready := []<-chan struct{}{}
	for _, runner := range runners {
		ready = append(ready, runner.Synced())
		group.Go(func() error {
			defer m.cfg.Services.OnChange(func(_, _ *corev1.Service) { runner.Notify() })()
			defer m.cfg.EndpointSlices.OnChange(func(_, _ *discoveryv1.EndpointSlice) { runner.Notify() })()
			defer m.cfg.Nodes.OnChange(func(old, now *corev1.Node) {
				if m.affectsServices(old, now) {
					runner.Notify()
				}
			})()
			return m.runProxy(ctx, runner)
		})
	}
	group.Go(func() error {
		return m.serviceCIDRs.sync(ctx, net, func() {
			wait.Notify(m.repairs.changed)
			for _, runner := range runners {
				runner.Notify()
			}
		})
	})
	m.confinement.awaitSync(ctx)
	if err := m.forwardHostPorts(ctx, group); err != nil {
		return nil, err
	}
	names, err := startDNS()
	if err != nil {
		return nil, err
	}
	for _, done := range append(ready, names) {
		if err := await(ctx, done); err != nil {
			return nil, err
		}
	}
	if err := conntrack.Configure(sysctls(m.cfg.DataDir)); err != nil {
		m.cfg.Logger.Warn("configuring connection tracking failed", "error", err)
	}
	return resolverNetwork{policyNetwork{net, policies}, m}, nil
}
