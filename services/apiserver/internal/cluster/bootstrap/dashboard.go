package bootstrap

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Dashboard configures the Ingress that publishes the dashboard.
type Dashboard struct {
	// Host is the Ingress's hostname. If it is empty, the Ingress and its objects are deleted.
	Host string
	// Issuer is the ACME issuer of the certificate.
	Issuer string
	// Port is the dashboard's port on all servers.
	Port uint16
}

const (
	dashboardName = ingressconfig.DashboardIngress
	dashboardCA   = dashboardName + "-ca"
	dashboardTLS  = dashboardName + "-tls"
	managedBy     = "app.kubernetes.io/managed-by"
	manager       = "muster-apiserver"
	nginxPrefix   = "nginx.ingress.kubernetes.io/"
)

func dashboardMeta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: ingressconfig.DashboardNamespace, Name: name, Labels: map[string]string{managedBy: manager}}
}

// syncDashboard publishes or unpublishes the dashboard. Readiness does not depend on it.
func (c *Controller) syncDashboard(ctx context.Context) {
	var dashboard Dashboard
	if c.config.Dashboard != nil {
		dashboard = c.config.Dashboard()
	}
	var err error
	if dashboard.Host == "" {
		err = c.unpublishDashboard(ctx)
	} else {
		err = c.publishDashboard(ctx, dashboard)
	}
	if err != nil && !c.dashboardFailed && ctx.Err() == nil {
		c.logger.Warn("dashboard Ingress could not be updated; will retry", "host", dashboard.Host, "error", err)
	}
	c.dashboardFailed = err != nil
}

// publishDashboard creates the Service first, because unpublishDashboard looks only for the Service.
func (c *Controller) publishDashboard(ctx context.Context, dashboard Dashboard) error {
	service := &corev1.Service{ObjectMeta: dashboardMeta(dashboardName), Spec: corev1.ServiceSpec{
		ClusterIP: corev1.ClusterIPNone, Ports: []corev1.ServicePort{{Name: portName, Port: 443}},
	}}
	if err := c.ensure(ctx, service); err != nil {
		return err
	}
	if err := c.put(ctx, &corev1.Secret{ObjectMeta: dashboardMeta(dashboardCA), Data: map[string][]byte{"ca.crt": c.config.Authority.CertificatePEM()}}); err != nil {
		return err
	}
	if err := c.putDashboardIngress(ctx, dashboard.ingress()); err != nil {
		return err
	}
	var addresses []netip.AddrPort
	for _, a := range c.config.Addresses() {
		addresses = append(addresses, netip.AddrPortFrom(a.Addr(), dashboard.Port))
	}
	if len(addresses) == 0 {
		return nil
	}
	slices.SortFunc(addresses, netip.AddrPort.Compare)
	slice := endpointSlice(slices.Compact(addresses))
	slice.ObjectMeta = dashboardMeta(dashboardName)
	slice.Labels[discoveryv1.LabelServiceName] = dashboardName
	return c.put(ctx, slice)
}

// putDashboardIngress keeps the annotations that an administrator added, such as an allow list.
func (c *Controller) putDashboardIngress(ctx context.Context, want *networkingv1.Ingress) error {
	has, ok := c.find(ctx, want).(*networkingv1.Ingress)
	if !ok {
		return c.put(ctx, want)
	}
	next := has.DeepCopy()
	next.Spec, next.Annotations = want.Spec, map[string]string{}
	maps.Copy(next.Annotations, has.Annotations)
	maps.Copy(next.Annotations, want.Annotations)
	if equality.Semantic.DeepEqual(next, has) {
		return nil
	}
	return c.put(ctx, next)
}

func (d Dashboard) ingress() *networkingv1.Ingress {
	out := &networkingv1.Ingress{ObjectMeta: dashboardMeta(dashboardName), Spec: networkingv1.IngressSpec{
		IngressClassName: new("muster"),
		TLS:              []networkingv1.IngressTLS{{Hosts: []string{d.Host}, SecretName: dashboardTLS}},
		Rules: []networkingv1.IngressRule{{Host: d.Host, HTTP: &networkingv1.HTTPIngressRuleValue{
			Paths: []networkingv1.HTTPIngressPath{{Path: "/", PathType: new(networkingv1.PathTypePrefix), Backend: networkingv1.IngressBackend{
				Service: &networkingv1.IngressServiceBackend{Name: dashboardName, Port: networkingv1.ServiceBackendPort{Name: portName}},
			}}},
		}}},
	}}
	out.Annotations = map[string]string{
		ingressconfig.CertificateKey:       d.Issuer,
		nginxPrefix + "backend-protocol":   "HTTPS",
		nginxPrefix + "proxy-ssl-verify":   "on",
		nginxPrefix + "proxy-ssl-secret":   out.Namespace + "/" + dashboardCA,
		nginxPrefix + "proxy-ssl-name":     "kubernetes.default.svc", // Only servers have certificates for that name.
		nginxPrefix + "proxy-read-timeout": "3600",                   // for idle terminals
	}
	return out
}

func (c *Controller) unpublishDashboard(ctx context.Context) error {
	service := &corev1.Service{ObjectMeta: dashboardMeta(dashboardName)}
	if has := c.find(ctx, service); has == nil || has.GetLabels()[managedBy] != manager {
		return nil
	}
	for _, obj := range []registry.Object{
		&networkingv1.Ingress{ObjectMeta: service.ObjectMeta}, &discoveryv1.EndpointSlice{ObjectMeta: service.ObjectMeta},
		&corev1.Secret{ObjectMeta: dashboardMeta(dashboardTLS)}, &corev1.Secret{ObjectMeta: dashboardMeta(dashboardCA)}, service,
	} {
		t, err := c.target(obj)
		if err != nil {
			return err
		}
		if _, err := c.config.Objects.Delete(ctx, t, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete %s %s/%s: %w", t.Kind.Resource, t.Namespace, t.Name, err)
		}
	}
	return nil
}

// find returns this server's copy of an object, or nil.
func (c *Controller) find(ctx context.Context, obj registry.Object) registry.Object {
	t, err := c.target(obj)
	if err != nil {
		return nil
	}
	stored, err := c.config.Objects.Get(ctx, t, "0")
	if err != nil {
		return nil
	}
	has, _ := stored.Decode() // The caller overwrites or ignores an unreadable object.
	return has
}
