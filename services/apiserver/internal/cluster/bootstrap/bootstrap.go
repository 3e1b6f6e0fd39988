// Package bootstrap maintains the objects that every cluster has: the system namespaces, the kubernetes and
// kube-dns Services, and the default ServiceCIDR, PriorityClasses and StorageClass.
package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/networking"
	"github.com/musterhq/muster/services/apiserver/internal/registry/scheduling"
)

// The resync interval, and the retry delay after an error.
const (
	interval = 2 * time.Second
	retry    = 250 * time.Millisecond
)

// Config is what New needs.
type Config struct {
	Objects *objects.Service
	// Name of this server.
	Name string
	// ServiceCIDRs are the CIDRs of cluster IPs. The fixed addresses come from the first.
	ServiceCIDRs []netip.Prefix
	// NoDNS omits the Service kube-dns.
	NoDNS bool
	// Addresses returns the REST addresses of all live servers. It does not block.
	Addresses func() []netip.AddrPort
	// ExternalIPs returns the servers' external addresses. It does not block, and may be nil.
	ExternalIPs func() nodelink.ExternalIPs
	// Leading reports whether this server is the leader; nil means always. Only the leader writes endpoints,
	// so that differing views do not conflict. It does not block.
	Leading func() bool
	// LocalStorage reports whether the default StorageClass is enabled; nil means never. It does not block.
	LocalStorage func() bool
	// Authority is the cluster CA, published for aggregated API servers; nil publishes nothing.
	Authority *pki.CA
	// Dashboard says how to publish the dashboard through the ingress, which needs Authority. It does not block, and may be nil.
	Dashboard func() Dashboard
	// Roles ensures the default RBAC roles; may be nil.
	Roles func(ctx context.Context) error
	// Flows tries to ensure the default FlowSchemas; may be nil. Readiness does not depend on them.
	Flows  func(ctx context.Context)
	Logger *slog.Logger
}

// Controller creates and maintains the default objects.
type Controller struct {
	config Config
	logger *slog.Logger
	done   chan struct{} // closed after the first complete pass
	stored bool          // the StorageClass has been created at some point
	// authentication caches the ConfigMap for aggregated API servers until the CA changes.
	authentication *corev1.ConfigMap
	// dashboardFailed is set while the failure of syncDashboard has been logged.
	dashboardFailed bool
	written         map[objectKey]write
}

// New returns a Controller.
func New(config Config) (*Controller, error) {
	if config.Objects == nil || config.Addresses == nil || config.Logger == nil || len(config.ServiceCIDRs) == 0 {
		return nil, errors.New("new bootstrap: objects, addresses, Service CIDR and logger are required")
	}
	return &Controller{
		config: config, logger: config.Logger.With("component", "bootstrap"), done: make(chan struct{}), written: map[objectKey]write{},
	}, nil
}

// Done is closed once all default objects have been created.
func (c *Controller) Done() <-chan struct{} { return c.done }

// Run maintains the objects until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	asServer := access.AsServer(ctx, c.config.Name, "")
	complete := false
	for {
		wait := interval
		if err := c.reconcile(asServer); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			wait = retry
			c.logger.Debug("reconciling the default objects failed", "server", c.config.Name, "error", err)
		} else if !complete {
			complete = true
			close(c.done)
		}
		if !tick.Wait(ctx, wait) {
			return nil
		}
	}
}

func (c *Controller) reconcile(ctx context.Context) error {
	for _, name := range []string{"default", "kube-system", "kube-public", "kube-node-lease"} {
		if err := c.ensure(ctx, &corev1.Namespace{Name: name}); err != nil {
			return err
		}
	}
	for _, obj := range c.fixed() {
		if err := c.ensure(ctx, obj); err != nil {
			return err
		}
	}
	if err := c.addSecondaryCIDR(ctx); err != nil {
		return err
	}
	if c.config.Roles != nil {
		if err := c.config.Roles(ctx); err != nil {
			return err
		}
	}
	if c.config.Flows != nil {
		c.config.Flows(ctx)
	}
	if c.config.Leading != nil && !c.config.Leading() {
		return nil
	}
	if err := c.finalizeServiceCIDRs(ctx); err != nil {
		return err
	}
	if err := c.ensureStorageClass(ctx); err != nil {
		return err
	}
	if err := c.ensureAuthentication(ctx); err != nil {
		return err
	}
	if err := c.ensureEndpoints(ctx); err != nil {
		return err
	}
	c.syncDashboard(ctx)
	return nil
}

// fixed returns the objects that are created if missing, and otherwise left alone.
func (c *Controller) fixed() []registry.Object {
	list := []registry.Object{c.serviceCIDR()}
	for _, service := range c.services() {
		if service.Name != "kube-dns" || !c.config.NoDNS {
			list = append(list, service)
		}
	}
	for _, class := range scheduling.SystemPriorityClasses() {
		list = append(list, class)
	}
	return list
}

// serviceCIDR returns the default ServiceCIDR.
func (c *Controller) serviceCIDR() *networkingv1.ServiceCIDR {
	var ranges []string
	for _, r := range c.config.ServiceCIDRs {
		ranges = append(ranges, r.Masked().String())
	}
	return &networkingv1.ServiceCIDR{
		Name: networking.DefaultServiceCIDR,
		Spec: networkingv1.ServiceCIDRSpec{CIDRs: ranges},
		Status: networkingv1.ServiceCIDRStatus{Conditions: []metav1.Condition{{
			Type: networkingv1.ServiceCIDRConditionReady, Status: metav1.ConditionTrue,
			Message: "Kubernetes default Service CIDR is ready", LastTransitionTime: metav1.Now(),
		}}},
	}
}

// addSecondaryCIDR adds the second CIDR after the cluster has become dual-stack.
func (c *Controller) addSecondaryCIDR(ctx context.Context) error {
	want := c.serviceCIDR()
	if len(want.Spec.CIDRs) == 1 {
		return nil
	}
	t, err := c.target(want)
	if err != nil {
		return err
	}
	stored, err := c.config.Objects.Get(ctx, t, "0")
	if err != nil {
		return err
	}
	obj, err := stored.Decode()
	if err != nil {
		return err
	}
	has, ok := obj.(*networkingv1.ServiceCIDR)
	if !ok || len(has.Spec.CIDRs) == len(want.Spec.CIDRs) {
		return nil
	}
	has.Spec.CIDRs = want.Spec.CIDRs
	if _, err := c.config.Objects.Update(ctx, t, has, false); err != nil {
		return fmt.Errorf("add the second CIDR to ServiceCIDR %s: %w", t.Name, err)
	}
	return nil
}

// services returns the Services with fixed cluster IPs: the CIDR's first address for the API, and the tenth
// for DNS.
func (c *Controller) services() []*corev1.Service {
	api := c.config.ServiceCIDRs[0].Masked().Addr().Next()
	dns := api
	for range 9 {
		dns = dns.Next()
	}
	return []*corev1.Service{{
		Namespace: "default", Name: "kubernetes",
		Labels: map[string]string{"component": "apiserver", "provider": "kubernetes"},
		Spec: corev1.ServiceSpec{
			ClusterIP: api.String(), ClusterIPs: []string{api.String()}, Type: corev1.ServiceTypeClusterIP,
			// No selector: the servers write the endpoints themselves.
			Ports: []corev1.ServicePort{{Name: "https", Protocol: corev1.ProtocolTCP, Port: 443, TargetPort: intstr.FromInt32(6443)}},
		},
	}, {
		Namespace: "kube-system", Name: "kube-dns",
		// The last label makes other service proxies ignore this Service. It has no endpoints, so Cilium
		// would drop DNS queries, even alongside kube-proxy.
		Labels: map[string]string{"k8s-app": "kube-dns", "kubernetes.io/name": "CoreDNS", "service.kubernetes.io/service-proxy-name": "muster"},
		Spec: corev1.ServiceSpec{
			ClusterIP: dns.String(), ClusterIPs: []string{dns.String()}, Type: corev1.ServiceTypeClusterIP,
			// No selector: every node serves this address itself.
			Ports: []corev1.ServicePort{
				{Name: "dns", Protocol: corev1.ProtocolUDP, Port: 53, TargetPort: intstr.FromInt32(53)},
				{Name: "dns-tcp", Protocol: corev1.ProtocolTCP, Port: 53, TargetPort: intstr.FromInt32(53)},
			},
		},
	}}
}
