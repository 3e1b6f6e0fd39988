package network

import (
	"context"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/ports"
)

// forwardHostPorts forwards host ports and published ports to pods. It uses nftables in every proxy mode, because
// IPVS does not forward from loopback.
func (m *Manager) forwardHostPorts(ctx context.Context, group *errgroup.Group) error {
	applier, err := m.repairs.applier(primaryHostPorts)
	if err != nil {
		return err
	}
	known, warned := []netip.Addr{m.cfg.NodeIP}, map[types.UID]bool{}
	misplaced := map[types.UID]bool{}
	withPublished := m.publishedRules()
	runner, err := proxy.NewRunner(proxy.Config{
		Applier: applier, Logger: m.cfg.Logger, Stable: m.hostPortsAreStable,
		Rules: func() proxy.Rules {
			if addresses, err := proxy.AllNodeAddresses(m.cfg.ServiceCIDR); err == nil {
				known = withLoopback(addresses, m.cfg.ServiceCIDR)
			}
			options := m.proxyOptions(known)
			rules, without := proxy.HostPorts(m.hostPortPods(), options)
			misplaced = m.warnUnknownHostIPs(known, misplaced)
			before := warned
			warned = map[types.UID]bool{}
			for _, pod := range without {
				warned[pod.UID] = true
				if !before[pod.UID] {
					m.cfg.Recorder.Event(pod, corev1.EventTypeWarning, "HostPortConflict", "A host port of this pod is already in use by an older pod on the node")
				}
			}
			return withPublished(rules, options)
		},
	})
	if err != nil {
		return err
	}
	runners := []*proxy.Runner{runner}
	if m.isDualStack() {
		second, err := m.secondaryHostPorts()
		if err != nil {
			return err
		}
		runners = append(runners, second)
	}
	for _, runner := range runners {
		group.Go(func() error {
			// Keep the existing rules until the pods are synced.
			if m.cfg.Pods.WaitSynced(ctx) != nil {
				return nil
			}
			defer m.cfg.Pods.OnChange(func(old, now *corev1.Pod) {
				if (old != nil && proxy.HasHostPorts(old)) || (now != nil && proxy.HasHostPorts(now)) {
					runner.Notify()
				}
			})()
			defer m.watchPublished(runner.Notify)()
			return m.runProxy(ctx, runner)
		})
	}
	return nil
}

// warnUnknownHostIPs records an event for each pod whose hostIP is not an address of the node. addresses are
// those of the primary IP family, and before has the pods that were already warned.
func (m *Manager) warnUnknownHostIPs(addresses []netip.Addr, before map[types.UID]bool) map[types.UID]bool {
	if m.isDualStack() {
		options := m.secondaryOptions(proxy.Options{})
		addresses = append(slices.Clone(addresses), withLoopback(options.NodeAddresses, options.ServiceCIDR)...)
	}
	out := map[types.UID]bool{}
	for _, pod := range m.hostPortPods() {
		at := unknownHostIP(pod, addresses)
		if at == "" {
			continue
		}
		out[pod.UID] = true
		if !before[pod.UID] {
			m.cfg.Recorder.Event(pod, corev1.EventTypeWarning, "HostPortNowhere", "Host port is unreachable: hostIP %s is not an address of node %s, which has %v", at, m.cfg.NodeName, addresses)
		}
	}
	return out
}

// unknownHostIP returns a hostIP of the pod that is not among addresses, or "".
func unknownHostIP(pod *corev1.Pod, addresses []netip.Addr) string {
	if !proxy.HasHostPorts(pod) {
		return ""
	}
	for _, p := range ports.OfPod(pod) {
		if at, err := netip.ParseAddr(p.HostIP); err == nil && !at.IsUnspecified() && !slices.Contains(addresses, at) {
			return p.HostIP
		}
	}
	return ""
}

// hostPortPods returns this node's pods, except those whose host ports a CNI plugin forwards.
func (m *Manager) hostPortPods() []*corev1.Pod {
	if m.plugins == nil {
		return m.cfg.Pods.List()
	}
	return slices.DeleteFunc(slices.Clone(m.cfg.Pods.List()), func(p *corev1.Pod) bool { return m.plugins.MapsHostPorts(string(p.UID)) })
}

// withLoopback adds 127.0.0.1 for IPv4. IPv6 cannot forward from ::1 to pods.
func withLoopback(addresses []netip.Addr, services netip.Prefix) []netip.Addr {
	if services.Addr().Is6() {
		return addresses
	}
	return append(addresses, netip.AddrFrom4([4]byte{127, 0, 0, 1}))
}

// secondaryHostPorts forwards host ports for the secondary IP family. Conflicts are reported for the primary
// family only.
func (m *Manager) secondaryHostPorts() (*proxy.Runner, error) {
	applier, err := m.repairs.applier(secondaryHostPorts)
	if err != nil {
		return nil, err
	}
	withPublished := m.publishedRules()
	return proxy.NewRunner(proxy.Config{
		Applier: applier, Logger: m.cfg.Logger, Stable: m.hostPortsAreStable,
		Rules: func() proxy.Rules {
			options := m.secondaryOptions(m.proxyOptions(nil))
			options.NodeAddresses = withLoopback(options.NodeAddresses, options.ServiceCIDR)
			rules, _ := proxy.HostPorts(m.hostPortPods(), options)
			return withPublished(rules, options)
		},
	})
}
