package translate

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

// destination is a host, or the name of a Service in the route's namespace.
type destination struct {
	backendgrant.Use
	host, service string
}

// verdict is the result of the rule for a destination.
type verdict struct {
	reach   *ingressconfig.Reach
	denials []backendgrant.Denial
}

// evaluate applies the rule once for each destination, because thousands of paths can share one.
func (h *host) evaluate(to destination, service *corev1.Service) verdict {
	v, known := h.verdicts[to]
	rule := h.cluster.Grants()
	switch {
	case known || rule == nil:
		return v
	case service != nil:
		v.denials = rule.Endpoints(service, to.Use)
	default:
		v.reach, v.denials = rule.Host(to.host, to.Use)
	}
	h.verdicts[to] = v
	return v
}

// grantBackend limits the reach of a backend, which comes from a Service. It reports whether m may use the backend.
func (h *host) grantBackend(m *member, b *ingressconfig.Backend, service *corev1.Service) bool {
	use := backendgrant.Use{Namespace: m.Namespace}
	var v verdict
	if b.Address != "" {
		v = h.evaluate(destination{Use: use, host: b.Host()}, nil)
	} else {
		v = h.evaluate(destination{Use: use, service: service.Name}, service)
	}
	b.Reach = v.reach
	return h.accept(m, "the Service "+service.Name, v)
}

// grantAnnotations is grantBackend for the addresses in m's annotations.
func (h *host) grantAnnotations(m *member) bool {
	isGranted := true
	if access := m.Route.Access; access != nil && access.External != nil {
		use := backendgrant.Use{Namespace: m.Namespace, ForAuth: true}
		v := h.evaluate(destination{Use: use, host: access.External.Host()}, nil)
		access.External.Reach = v.reach
		isGranted = h.accept(m, "auth-url", v)
	}
	for i := range m.Route.Filters.Mirrors {
		b := &m.Route.Filters.Mirrors[i].Backend
		v := h.evaluate(destination{Namespace: m.Namespace, host: b.Host()}, nil)
		b.Reach = v.reach
		isGranted = h.accept(m, "mirror-target", v) && isGranted
	}
	return isGranted
}

// accept reports a verdict's first denial, if there is one. subject names the setting that has the address.
func (h *host) accept(m *member, subject string, v verdict) bool {
	if len(v.denials) == 0 {
		return true
	}
	d := v.denials[0]
	problem := fmt.Sprintf("%s points to %s, which is not shared with this namespace", subject, d)
	if d.Missing {
		problem = fmt.Sprintf("%s points to %s, which does not exist, in a namespace that shares no backends with this one", subject, d)
	}
	h.report(m, annotations.Finding{
		Reason:  warning.NotGranted,
		Message: fmt.Sprintf("requests get a 503 because %s: to share the backend, run `%s`", problem, d.Command()),
		Cause:   warning.RouteNotGranted(problem, d.Command()),
		Missing: d.Missing,
	})
	return false
}
