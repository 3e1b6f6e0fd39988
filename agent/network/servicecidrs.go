package network

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk/informer"
)

// serviceCIDRs tracks the Service CIDRs that were added to the cluster's initial ones.
type serviceCIDRs struct {
	cfg   *Config
	extra atomic.Pointer[[]netip.Prefix]
}

// sync routes the Service CIDRs that were added to the cluster's initial ones, and calls changed
// when they change. Most clusters have none, so the node watches ServiceCIDRs only once a Service has an IP
// outside the initial CIDRs.
func (r *serviceCIDRs) sync(ctx context.Context, net podNetwork, changed func()) error {
	if !r.awaitAdditional(ctx) {
		return nil
	}
	cidrs := informer.New[*networkingv1.ServiceCIDR](r.cfg.Client, informer.Options{Logger: r.cfg.Logger})
	notify := make(chan struct{}, 1)
	defer cidrs.OnChange(func(_, _ *networkingv1.ServiceCIDR) { wait.Notify(notify) })()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return cidrs.Run(ctx) })
	group.Go(func() error {
		if cidrs.WaitSynced(ctx) != nil {
			return nil
		}
		for await(ctx, notify) == nil {
			ranges := r.usable(cidrs.List())
			r.extra.Store(&ranges)
			if own, ok := net.(builtinNetwork); ok { // With CNI plugins, the host's routes must suffice, as for all Services.
				if err := own.ServeRanges(ctx, ranges); err != nil && ctx.Err() == nil {
					r.cfg.Logger.Warn("routing additional Service CIDRs failed", "error", err) // The next repair tries again.
				}
			}
			changed()
		}
		return nil
	})
	return group.Wait()
}

// awaitAdditional waits for a Service with an IP outside the cluster's initial Service CIDRs.
func (r *serviceCIDRs) awaitAdditional(ctx context.Context) bool {
	found, once := make(chan struct{}), sync.Once{}
	defer r.cfg.Services.OnChange(func(_, s *corev1.Service) {
		if s != nil && slices.ContainsFunc(s.Spec.ClusterIPs, r.isOutsideInitial) {
			once.Do(func() { close(found) })
		}
	})()
	return await(ctx, found) == nil
}

func (r *serviceCIDRs) isOutsideInitial(clusterIP string) bool {
	ip, err := netip.ParseAddr(clusterIP)
	return err == nil && !r.cfg.ServiceCIDR.Contains(ip) && !r.cfg.Plan.Second.ServiceCIDR.Contains(ip)
}

// usable returns the additional Service CIDRs, except those that overlap a network of this host,
// which would become unreachable.
func (r *serviceCIDRs) usable(cidrs []*networkingv1.ServiceCIDR) []netip.Prefix {
	machine, err := podnetwork.Reached()
	if err != nil {
		r.cfg.Logger.Warn("checking Service CIDRs against the host's networks failed", "error", err)
	}
	var out []netip.Prefix
	for _, c := range cidrs {
		for _, text := range c.Spec.CIDRs {
			p, err := netip.ParsePrefix(text)
			if err != nil || p == r.cfg.ServiceCIDR.Masked() || p == r.cfg.Plan.Second.ServiceCIDR.Masked() {
				continue
			}
			if clash := clusternetwork.ServiceClash(p, machine); clash != nil && !clash.Wide {
				r.cfg.Recorder.Event(c, corev1.EventTypeWarning, "RangeInUse", "On node %s %s: processes on the node may not reach Services in that CIDR", r.cfg.NodeName, clash)
				continue
			}
			out = append(out, p)
		}
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	return slices.Compact(out)
}

// additional returns the Service CIDRs that the node routes besides the initial ones.
func (r *serviceCIDRs) additional() []netip.Prefix {
	if ranges := r.extra.Load(); ranges != nil {
		return *ranges
	}
	return nil
}
