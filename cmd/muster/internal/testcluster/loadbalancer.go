package testcluster

import (
	"context"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
)

// loadBalancers simulates a cloud's default load balancers. It keeps the addresses that a test has written.
type loadBalancers struct {
	client *sdk.Client
	caches *controller.Caches
	ips    *addressPool
}

// newLoadBalancers uses CIDRs that are reserved for benchmarks (RFC 2544, RFC 5180).
func newLoadBalancers(client *sdk.Client, caches *controller.Caches) *loadBalancers {
	cidrs := []netip.Prefix{netip.MustParsePrefix("198.19.0.0/16"), netip.MustParsePrefix("2001:2:0:100::/64")}
	return &loadBalancers{client: client, caches: caches, ips: &addressPool{cidrs: cidrs}}
}

func (*loadBalancers) Name() string      { return "loadbalancer" }
func (*loadBalancers) Outputs() []string { return []string{"services/status"} }
func (*loadBalancers) Inputs() []controller.Input {
	return []controller.Input{controller.For(controller.Self[*corev1.Service])}
}

func (l *loadBalancers) Reconcile(ctx context.Context, r controller.Request) (controller.Result, error) {
	service, ok := controller.Cache[*corev1.Service](l.caches).Get(r.Namespace, r.Name)
	if !ok || !needsAddress(service) {
		return controller.Result{}, nil
	}
	service = service.DeepCopy()
	service.Status.LoadBalancer.Ingress = l.addresses(service)
	_, err := sdk.UpdateStatus(ctx, l.client, service)
	return controller.Result{}, unlessStale(err)
}

func needsAddress(s *corev1.Service) bool {
	return s.Spec.Type == corev1.ServiceTypeLoadBalancer && s.Spec.LoadBalancerClass == nil && len(s.Status.LoadBalancer.Ingress) == 0
}

// addresses returns the requested address, or else a new address for each of the Service's IP families.
func (l *loadBalancers) addresses(s *corev1.Service) (list []corev1.LoadBalancerIngress) {
	if requested, err := netip.ParseAddr(s.Spec.LoadBalancerIP); err == nil {
		return []corev1.LoadBalancerIngress{{IP: requested.String()}}
	}
	for _, ip := range l.ips.next() {
		family := corev1.IPv6Protocol
		if ip.Is4() {
			family = corev1.IPv4Protocol
		}
		if slices.Contains(s.Spec.IPFamilies, family) {
			list = append(list, corev1.LoadBalancerIngress{IP: ip.String()})
		}
	}
	return list
}
