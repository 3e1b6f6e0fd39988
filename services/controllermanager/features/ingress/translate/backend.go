package translate

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

// serviceSettings is what a Service's annotations configure.
type serviceSettings struct {
	// guard is the annotation by which another controller would protect the Service, or "".
	guard  string
	checks ingressconfig.Checks
}

// settingsOf parses each Service once, because thousands of paths can share a Service with thousands of annotations.
func (h *host) settingsOf(service *corev1.Service) serviceSettings {
	key := types.NamespacedName{Namespace: service.Namespace, Name: service.Name}
	settings, parsed := h.services[key]
	if !parsed {
		settings = serviceSettings{guard: annotations.ServiceGuard(service), checks: ingressconfig.ReadChecks(service)}
		h.services[key] = settings
	}
	return settings
}

// backend returns the backend of an entry, configured by s. An unresolved backend returns 503.
func (h *host) backend(e *entry, s *annotations.Settings, secure bool) ingressconfig.Backend {
	b := s.Backend
	service, port := h.locate(&b, e, s.ClusterIP)
	if service == nil {
		return ingressconfig.Backend{Weight: 1, Status: http.StatusServiceUnavailable, Problem: b.Problem}
	}
	var err error
	if b.Check, err = h.settingsOf(service).checks.Of(port); err != nil {
		h.warn(e.member, "InvalidHealthCheck", "%v", err)
	}
	if b.Check != nil && b.Address != "" && externalName(service) == "" {
		b.Check = nil
		h.warn(e.member, "InvalidHealthCheck", "health checks are disabled for Service %s/%s, because one unhealthy pod behind its cluster IP would mark all pods unhealthy: remove the health check or service-upstream",
			service.Namespace, service.Name)
	}
	if b.TLS != nil || s.Passthrough || (s.SameScheme && secure) {
		tls := s.BackendTLS
		tls.ServerName = cmp.Or(tls.ServerName, externalName(service), e.backend.Service.Name+"."+e.Namespace+".svc")
		b.TLS = &tls
	}
	return b
}

// fallback resolves default-backend, or returns nil.
func (h *host) fallback(e *entry) *ingressconfig.Fallback {
	if e.FallbackService == "" {
		return nil
	}
	service := h.cluster.Service(e.Namespace, e.FallbackService)
	if service == nil {
		h.warnMissing(e.member, "InvalidBackend", "default-backend has no effect because the Service %q does not exist", e.FallbackService)
		return nil
	}
	i := slices.IndexFunc(service.Spec.Ports, routecheck.IsTCP)
	if i < 0 {
		h.warn(e.member, "InvalidBackend", "default-backend has no effect because the Service %q has no TCP port", e.FallbackService)
		return nil
	}
	out, there := e.Fallback, *e
	there.backend = &networkingv1.IngressBackend{Service: &networkingv1.IngressServiceBackend{
		Name: e.FallbackService, Port: networkingv1.ServiceBackendPort{Number: service.Spec.Ports[i].Port},
	}}
	out.Backend = h.backend(&there, &annotations.Settings{}, false)
	if named := e.backend.Service; named != nil && len(out.Codes) > 0 {
		out.Headers = []ingressconfig.Header{
			{Name: "X-Namespace", Value: e.Namespace}, {Name: "X-Ingress-Name", Value: e.Name},
			{Name: "X-Service-Name", Value: named.Name}, {Name: "X-Service-Port", Value: routecheck.PortText(named.Port)},
		}
	}
	return &out
}

// locate points b to the endpoints of an entry, and returns their Service and port. On failure it sets
// b.Problem and returns nil.
func (h *host) locate(b *ingressconfig.Backend, e *entry, clusterIP bool) (*corev1.Service, corev1.ServicePort) {
	fail := func(report func(*member, string, string, ...any), format string, args ...any) (*corev1.Service, corev1.ServicePort) {
		b.Problem = fmt.Sprintf(format, args...)
		report(e.member, "InvalidBackend", "%s returns 503 because %s", e, b.Problem)
		return nil, corev1.ServicePort{}
	}
	named := e.backend.Service
	if named == nil {
		return fail(h.warn, "its backend is a resource, and only Service backends are supported")
	}
	service := h.cluster.Service(e.Namespace, named.Name)
	if service == nil {
		return fail(h.warnMissing, "the Service %q does not exist", named.Name)
	}
	if why := foreignGuard(ingressclass.Of(e.Ingress), service.Name, h.settingsOf(service).guard); why != "" {
		return fail(h.warn, "%s", why)
	}
	port, found := routecheck.ServicePort(service, named.Port, e.Route.Nginx)
	switch external := externalName(service); {
	case external != "" && (found || named.Port.Number != 0):
		b.Address = address(external, cmp.Or(port.TargetPort.IntVal, port.Port, named.Port.Number))
	case !found:
		return fail(h.warn, "the Service %q has no TCP port %s", named.Name, routecheck.PortText(named.Port))
	case clusterIP && net.ParseIP(service.Spec.ClusterIP) != nil:
		b.Address = address(service.Spec.ClusterIP, port.Port)
	default:
		b.Namespace, b.Service, b.PortName = e.Namespace, named.Name, port.Name
	}
	if !h.grantBackend(e.member, b, service) {
		b.Problem = fmt.Sprintf("the Service %q points to a backend that another namespace does not share", named.Name)
		return nil, corev1.ServicePort{}
	}
	return service, port
}

// ForeignGuard says why an Ingress must not serve a Service that another controller would protect,
// or returns "". An Ingress that names one of Muster's classes never relied on that controller.
func ForeignGuard(class string, service *corev1.Service) string {
	return foreignGuard(class, service.Name, annotations.ServiceGuard(service))
}

func foreignGuard(class, service, key string) string {
	if key != "" && class != ingressclass.Muster && class != ingressclass.Nginx {
		return fmt.Sprintf("the Service %q is protected by %s, which Muster does not support: remove the annotation, or set ingressClassName to %s", service, key, ingressclass.Muster)
	}
	return ""
}

func externalName(service *corev1.Service) string {
	if service.Spec.Type != corev1.ServiceTypeExternalName {
		return ""
	}
	return strings.TrimSuffix(service.Spec.ExternalName, ".")
}

func address(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }
