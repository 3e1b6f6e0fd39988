package network

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk/informer"
)

// syncServiceCIDRs routes the Service CIDRs that were added to the cluster's initial ones, and calls changed
// when they change. Most clusters have none, so the node watches ServiceCIDRs only once a Service has an IP
// outside the initial CIDRs.
func (m *Manager) syncServiceCIDRs(ctx context.Context, net podNetwork, changed func()) error {
	if !m.awaitAdditionalCIDR(ctx) {
		return nil
	}
	cidrs := informer.New[*networkingv1.ServiceCIDR](m.cfg.Client, informer.Options{Logger: m.cfg.Logger})
	notify := make(chan struct{}, 1)
	defer cidrs.OnChange(func(_, _ *networkingv1.ServiceCIDR) { wait.Notify(notify) })()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return cidrs.Run(ctx) })
	group.Go(func() error {
		if cidrs.WaitSynced(ctx) != nil {
			return nil
		}
		for await(ctx, notify) == nil {
			ranges := m.usableServiceCIDRs(cidrs.List())
			m.extraServiceCIDRs.Store(&ranges)
			if own, ok := net.(builtinNetwork); ok { // With CNI plugins, the host's routes must suffice, as for all Services.
				if err := own.ServeRanges(ctx, ranges); err != nil && ctx.Err() == nil {
					m.cfg.Logger.Warn("routing additional Service CIDRs failed", "error", err) // The next repair tries again.
				}
			}
			wait.Notify(m.repairs.changed)
			changed()
		}
		return nil
	})
	return group.Wait()
}

// awaitAdditionalCIDR waits for a Service with an IP outside the cluster's initial Service CIDRs.
func (m *Manager) awaitAdditionalCIDR(ctx context.Context) bool {
	found, once := make(chan struct{}), sync.Once{}
	defer m.cfg.Services.OnChange(func(_, s *corev1.Service) {
		if s != nil && slices.ContainsFunc(s.Spec.ClusterIPs, m.isOutsideInitialCIDRs) {
			once.Do(func() { close(found) })
		}
	})()
	return await(ctx, found) == nil
}

func (m *Manager) isOutsideInitialCIDRs(clusterIP string) bool {
	ip, err := netip.ParseAddr(clusterIP)
	return err == nil && !m.cfg.ServiceCIDR.Contains(ip) && !m.cfg.Plan.Second.ServiceCIDR.Contains(ip)
}

// usableServiceCIDRs returns the additional Service CIDRs, except those that overlap a network of this host,
// which would become unreachable.
func (m *Manager) usableServiceCIDRs(cidrs []*networkingv1.ServiceCIDR) []netip.Prefix {
	machine, err := podnetwork.Reached()
	if err != nil {
		m.cfg.Logger.Warn("checking Service CIDRs against the host's networks failed", "error", err)
	}
	var out []netip.Prefix
	for _, c := range cidrs {
		for _, text := range c.Spec.CIDRs {
			p, err := netip.ParsePrefix(text)
			if err != nil || p == m.cfg.ServiceCIDR.Masked() || p == m.cfg.Plan.Second.ServiceCIDR.Masked() {
				continue
			}
			if clash := clusternetwork.ServiceClash(p, machine); clash != nil && !clash.Wide {
				m.cfg.Recorder.Event(c, corev1.EventTypeWarning, "RangeInUse", "On node %s %s: processes on the node may not reach Services in that CIDR", m.cfg.NodeName, clash)
				continue
			}
			out = append(out, p)
		}
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	return slices.Compact(out)
}

// additionalServiceCIDRs returns the Service CIDRs that the node routes besides the initial ones.
func (m *Manager) additionalServiceCIDRs() []netip.Prefix {
	if ranges := m.extraServiceCIDRs.Load(); ranges != nil {
		return *ranges
	}
	return nil
}
