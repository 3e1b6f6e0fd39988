package network

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// In a dual-stack cluster, the secondary IP family gets the same pod IPs, Service rules, host ports and DNS
// records as the primary family.

// isDualStack reports whether this node's pods have addresses of both IP families.
func (m *Manager) isDualStack() bool {
	return m.cfg.Plan.SecondPart(m.podCIDR).IsValid() && m.nodeAddresses.whySingleStack() == ""
}

// nodeAddresses detects the node's IPs, and whether the node can be dual-stack.
type nodeAddresses struct {
	cfg *Config
	// detected are the node IPs that were detected last, in a dual-stack cluster.
	detected          atomic.Pointer[[]netip.Addr]
	singleStackReason string
	singleStackOnce   sync.Once
}

// whySingleStack returns why this node must stay single-stack in a dual-stack cluster, or "". The result is
// cached.
func (a *nodeAddresses) whySingleStack() string {
	a.singleStackOnce.Do(func() {
		path, err := podnetwork.FindPath(a.cfg.NodeIP)
		if err != nil {
			path.Room = podnetwork.LeastMTU // Network setup reports the error.
		}
		second, err := a.secondaryIP()
		a.singleStackReason = dualStackObstacle(a.cfg.Overlay, a.cfg.Plan.IsIPv6() || podnetwork.HasIPv6(), err == nil && second.IsValid(), path)
	})
	return a.singleStackReason
}

// dualStackObstacle returns why pods cannot be dual-stack, or "". The cluster may have been single-stack when
// the node joined.
func dualStackObstacle(overlay string, kernel, address bool, path podnetwork.Path) string {
	switch {
	case !kernel:
		return "IPv6 is disabled in the kernel: remove ipv6.disable from the kernel command line and reboot"
	case overlay == clusternetwork.OverlayRoutes && !address:
		return "the node's interface has an address of only one IP family, but --overlay routes needs both: add the address and restart the agent, or use vxlan on all nodes"
	case overlay == clusternetwork.OverlayRoutes:
		return ""
	case path.Room < podnetwork.LeastMTU:
		return fmt.Sprintf("the MTU of %s is %d, which leaves %d for pods, and IPv6 needs %d", path.Device, path.MTU, path.Room, podnetwork.LeastMTU)
	}
	return ""
}

// warnIfSingleStack logs a warning and records a Node event if the node cannot be dual-stack.
func (a *nodeAddresses) warnIfSingleStack() {
	why := a.whySingleStack()
	if why == "" || a.cfg.Plan.Second == (clusternetwork.Ranges{}) {
		return
	}
	has, lacks := "IPv4", "NoIPv6"
	if a.cfg.Plan.IsIPv6() {
		has, lacks = "IPv6", "NoIPv4"
	}
	a.cfg.Logger.Warn("pods on this node are single-stack in a dual-stack cluster", "family", has, "reason", why)
	if n, ok := a.cfg.Nodes.Get("", a.cfg.NodeName); ok {
		a.cfg.Recorder.Event(n, corev1.EventTypeWarning, lacks, "Pods on this node have only %s addresses in a dual-stack cluster: %s", has, why)
	}
}

// secondaryCIDRs returns the CIDRs of the secondary IP family, or the zero value if pods are single-stack.
func (m *Manager) secondaryCIDRs() podnetwork.Ranges {
	if !m.isDualStack() {
		return podnetwork.Ranges{}
	}
	s := m.cfg.Plan.Second
	return podnetwork.Ranges{PodCIDR: m.cfg.Plan.SecondPart(m.podCIDR), ClusterCIDR: s.PodCIDR, ServiceCIDR: s.ServiceCIDR}
}

// DetectNodeIPs finds the node's addresses, one for each IP family. The secondary address can change: an IPv6
// address appears some time after boot, and providers renumber networks.
func (a *nodeAddresses) DetectNodeIPs() []netip.Addr {
	if a.cfg.SecondIP.IsValid() {
		return a.configuredIPs()
	}
	out := []netip.Addr{a.cfg.NodeIP}
	if a.cfg.Plan.Second == (clusternetwork.Ranges{}) || a.whySingleStack() != "" {
		return out
	}
	before := a.detected.Load()
	second, err := a.secondaryIP()
	switch {
	case err != nil:
		a.cfg.Logger.Warn("detecting the node's secondary IP failed", "error", err)
		if before != nil {
			return *before
		}
	case second.IsValid():
		out = append(out, second)
	}
	if before == nil || !slices.Equal(*before, out) {
		a.detected.Store(&out)
		a.cfg.NodeIPsChanged()
	}
	return out
}

func (a *nodeAddresses) secondaryIP() (netip.Addr, error) {
	if a.cfg.SecondIP.IsValid() {
		return a.cfg.SecondIP, nil
	}
	return podnetwork.SecondNodeIP(a.cfg.NodeIP)
}

// configuredIPs returns the addresses in the configuration.
func (a *nodeAddresses) configuredIPs() []netip.Addr { return valid(a.cfg.NodeIP, a.cfg.SecondIP) }

// NodeIPs returns the addresses that were detected last.
func (a *nodeAddresses) NodeIPs() []netip.Addr {
	if known := a.detected.Load(); known != nil {
		return *known
	}
	return a.configuredIPs()
}

// secondaryOptions adapts the primary family's proxy options to the secondary IP family.
func (m *Manager) secondaryOptions(options proxy.Options) proxy.Options {
	ranges := m.secondaryCIDRs()
	addresses, err := proxy.AllNodeAddresses(ranges.ServiceCIDR)
	if err != nil {
		m.cfg.Logger.Warn("listing node addresses failed; NodePorts are unavailable in the secondary IP family", "error", err)
	}
	options.NodeAddresses, options.ClusterCIDR, options.ServiceCIDR = addresses, ranges.ClusterCIDR, ranges.ServiceCIDR
	return options
}

// secondaryProxy creates the service proxy of the secondary IP family. It always uses nftables.
func (m *Manager) secondaryProxy(ctx context.Context, group *errgroup.Group) (*proxy.Runner, error) {
	ipv6 := !m.cfg.Plan.IsIPv6()
	applier, err := m.repairs.applier(secondaryServices)
	if err != nil {
		return nil, err
	}
	m.secondaryRules = applier
	compute := m.serviceRules()
	var runner *proxy.Runner
	runner, err = proxy.NewRunner(proxy.Config{
		Applier: applier, Metrics: m.familyMetrics(ipv6), Logger: m.cfg.Logger,
		Applied: m.serveHealthChecks(ctx, group, ipv6, func() bool { return runner.Healthy() }),
		Stable:  m.servicesAreStable,
		Rules:   func() proxy.Rules { return compute(m.secondaryOptions(m.proxyOptions(nil))) },
	})
	return runner, err
}

// familyMetrics returns a registerer that adds kube-proxy's ip_family label.
func (m *Manager) familyMetrics(ipv6 bool) prometheus.Registerer {
	family := "IPv4"
	if ipv6 {
		family = "IPv6"
	}
	return prometheus.WrapRegistererWith(prometheus.Labels{"ip_family": family}, m.cfg.Metrics)
}
