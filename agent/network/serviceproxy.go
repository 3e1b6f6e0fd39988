package network

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/internal/model/nodelink"
)

func (m *Manager) proxy(ctx context.Context, group *errgroup.Group) (*proxy.Runner, error) {
	applier, err := m.repairs.applier(primaryServices)
	if err != nil {
		return nil, err
	}
	m.primaryRules = applier
	ipv6 := m.cfg.Plan.IsIPv6()
	known, compute := []netip.Addr{m.cfg.NodeIP}, m.serviceRules()
	var runner *proxy.Runner
	runner, err = proxy.NewRunner(proxy.Config{
		Applier: applier, Metrics: m.familyMetrics(ipv6), Logger: m.cfg.Logger,
		Applied: m.serveHealthChecks(ctx, group, ipv6, func() bool { return runner.Healthy() }),
		// IPVS does not report when a removed endpoint has lost its last connection.
		Stable: func() bool { return applier.Mode() != proxy.ModeIPVS && m.servicesAreStable() },
		Rules: func() proxy.Rules {
			addresses, err := proxy.NodeAddresses(applier.Mode(), m.cfg.NodeIP, m.cfg.ServiceCIDR)
			if err == nil {
				known = addresses
			} else {
				m.cfg.Logger.Warn("listing node addresses failed; NodePorts keep using the previous addresses", "error", err)
			}
			return compute(m.proxyOptions(known))
		},
	})
	return runner, err
}

// runProxy runs a runner, and notifies it when the node's addresses change.
func (m *Manager) runProxy(ctx context.Context, runner *proxy.Runner) error {
	addresses := m.repairs.kernel.Subscribe("node addresses", changesNodeAddresses)
	var group errgroup.Group
	group.Go(func() error { addresses.Run(ctx, func() error { runner.Notify(); return nil }); return nil })
	group.Go(func() error { return runner.Run(ctx) })
	return group.Wait()
}

func changesNodeAddresses(e watch.Event) bool {
	isAddress := e.Kind == watch.AddressAdded || e.Kind == watch.AddressDeleted
	return isAddress && !e.On(podnetwork.ServicesDevice) && !e.Address.IsLinkLocalUnicast()
}

// servicesAreStable reports whether the Service rules depend neither on the sockets of host processes nor on the
// addresses by which the node reaches the servers. Neither has events.
func (m *Manager) servicesAreStable() bool {
	if api, ok := m.cfg.EndpointSlices.Get("default", "kubernetes"); ok && api.Annotations[nodelink.ServersAnnotation] != "" {
		return false
	}
	return !slices.ContainsFunc(m.cfg.Services.List(), proxy.HasExternalAddresses)
}

// affectsServices reports whether a Node's change can change this node's Service rules. Other nodes' addresses
// matter only to Services that are not stable.
func (m *Manager) affectsServices(old, now *corev1.Node) bool {
	if now == nil || now.Name != m.cfg.NodeName {
		return false
	}
	return old == nil || old.Labels[corev1.LabelTopologyZone] != now.Labels[corev1.LabelTopologyZone] ||
		!slices.Equal(old.Status.Addresses, now.Status.Addresses)
}

// serviceRules returns the function that computes the rules of one IP family, for one goroutine. It records
// one event for each Service whose port is in use by a host process.
func (m *Manager) serviceRules() func(proxy.Options) proxy.Rules {
	var cache proxy.Cache
	var warned map[types.UID]bool
	return func(options proxy.Options) proxy.Rules {
		services, before := m.cfg.Services.List(), warned
		warned = map[types.UID]bool{}
		for _, s := range proxy.LeftToPrograms(services, options) {
			warned[s.UID] = true
			if !before[s.UID] {
				m.cfg.Recorder.Event(s, corev1.EventTypeWarning, "PortInUse", "A process on node %s already listens on the Service's port, so the port is not forwarded on that node", m.cfg.NodeName)
			}
		}
		endpoints := m.cfg.EndpointSlices.List()
		if m.cfg.CurrentServers != nil {
			endpoints = proxy.WithExternalServers(endpoints, m.cfg.CurrentServers())
		}
		return cache.Compute(services, endpoints, options)
	}
}

// proxyOptions returns the proxy's options for a node with these addresses.
func (m *Manager) proxyOptions(addresses []netip.Addr) proxy.Options {
	options := proxy.Options{
		NodeName: m.cfg.NodeName, NodeAddresses: addresses, NodeIPs: m.NodeIPs(), ExternalIP: m.cfg.ExternalIP,
		ClusterCIDR: m.cfg.ClusterCIDR, ServiceCIDR: m.cfg.ServiceCIDR, Further: m.serviceCIDRs.additional(),
		SelfServed: []netip.Addr{m.cfg.ClusterDNS}, OtherNodes: map[netip.Addr]bool{}, Programs: m.programs.Listening(time.Now()),
		HasClientTunnel: m.cfg.CNIDir == "",
	}
	for _, n := range m.cfg.Nodes.List() {
		if n.Name == m.cfg.NodeName {
			options.Zone = n.Labels[corev1.LabelTopologyZone]
		} else {
			for _, address := range valid(peerOf(n).NodeIP, secondaryIPOf(n)) {
				options.OtherNodes[address] = true
			}
		}
	}
	for _, own := range options.NodeIPs { // A node behind another NAT can have the same address.
		delete(options.OtherNodes, own)
	}
	return options
}

// detectProxyMode always chooses nftables if the primary IP family is IPv6.
func (c *Config) detectProxyMode() (string, error) {
	if !c.Plan.IsIPv6() {
		return proxy.Detect(c.ProxyMode)
	}
	if c.ProxyMode == proxy.ModeIPVS {
		return "", errors.New("proxy mode ipvs supports only IPv4, but the cluster's primary IP family is IPv6: use auto or nftables")
	}
	return proxy.ModeNFTables, nil
}

// ProxyMode returns the service proxy's mode, or "" if there is no proxy. The network must be ready.
func (m *Manager) ProxyMode() string {
	if m.primaryRules == nil {
		return ""
	}
	return m.primaryRules.Mode()
}
