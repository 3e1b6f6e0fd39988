package network

import (
	"context"
	"net/netip"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/agent/network/policy/enforcer"
	"github.com/musterhq/muster/agent/pod"
)

// enforcePolicies starts the NetworkPolicy enforcer for this node's pods.
func (m *Manager) enforcePolicies(ctx context.Context, group *errgroup.Group, net podNetwork) (*enforcer.Enforcer, error) {
	applier, err := m.repairs.policyApplier()
	if err != nil {
		return nil, err
	}
	e := enforcer.New(enforcer.Config{
		Client: m.cfg.Client, Applier: applier, Pods: m.cfg.Pods, Nodes: m.cfg.Nodes,
		Addresses: net.PolicyTargets,
		PodRanges: func(first netip.Prefix) []netip.Prefix { return valid(first, m.cfg.Plan.SecondPart(first)) },
		DNS:       m.cfg.ClusterDNS, Events: m.cfg.Recorder, Logger: m.cfg.Logger,
	})
	group.Go(func() error { return e.Run(ctx) })
	return e, nil
}

// policyNetwork delays the start of a pod until its NetworkPolicies are enforced.
type policyNetwork struct {
	pod.Network
	policies *enforcer.Enforcer
}

// Attach implements pod.Network.
func (g policyNetwork) Attach(ctx context.Context, podUID, netnsPath string, sysctls map[string]string) ([]netip.Addr, error) {
	addresses, err := g.Network.Attach(ctx, podUID, netnsPath, sysctls)
	if err != nil {
		return nil, err
	}
	return addresses, g.policies.Admit(ctx, podUID)
}
