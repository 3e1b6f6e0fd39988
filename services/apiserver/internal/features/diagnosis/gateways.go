package diagnosis

import (
	"cmp"
	"slices"
	"strings"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/ingressclass"
)

// unmet returns the first of the named conditions that has been false for a grace period.
func (s *routeRules) unmet(conditions []metav1.Condition, period time.Duration, names ...string) *metav1.Condition {
	for _, name := range names {
		if c := apimeta.FindStatusCondition(conditions, name); c != nil && c.Status == metav1.ConditionFalse && s.past(c.LastTransitionTime.Time, period) {
			return c
		}
	}
	return nil
}

func (s *routeRules) rejected(r ref, c *metav1.Condition, prefix string) {
	p := problemOf(r.route().Rejected(cmp.Or(c.Message, c.Reason)), r, c.LastTransitionTime.Time, r.explain())
	p.explanation = prefix + p.explanation
	s.report(p)
}

func (s *routeRules) gateways() {
	for gateway := range each[gatewayv1.Gateway](s.scan, gateways, s.namespace) {
		r := gateways.of(gateway)
		var names []string
		for _, l := range gateway.Spec.Listeners {
			for _, c := range ptr.Deref(l.TLS, gatewayv1.ListenerTLSConfig{}).CertificateRefs {
				if c.Namespace == nil || string(*c.Namespace) == r.namespace {
					names = append(names, string(c.Name))
				}
			}
		}
		s.tlsSecrets(r, names)
		s.routeWarnings(gateways, gateway)
		if s.blamed[r] != nil {
			continue
		}
		for _, l := range gateway.Status.Listeners {
			if c := s.unmet(l.Conditions, grace, "Accepted", "ResolvedRefs"); c != nil {
				s.rejected(r, c, "Listener "+string(l.Name)+" is invalid. ")
			}
		}
		if c := s.unmet(gateway.Status.Conditions, grace, "Accepted", "Programmed"); c != nil {
			s.rejected(r, c, "")
		}
	}
}

func (s *routeRules) httpRoutes() {
	for route := range each[gatewayv1.HTTPRoute](s.scan, httpRoutes, s.namespace) {
		if route.DeletionTimestamp != nil || !s.past(route.CreationTimestamp.Time, shortGrace) {
			continue
		}
		r := httpRoutes.of(route)
		conditions := []string{"Accepted", "ResolvedRefs"}
		for _, b := range backendsOf(route) {
			if s.backend(httpRoutes, route, b.Name, b.Port) {
				conditions = conditions[:1]
			}
		}
		s.routeWarnings(httpRoutes, route)
		for _, parent := range route.Status.Parents {
			cause := s.blamed[ref{gateways, string(ptr.Deref(parent.ParentRef.Namespace, gatewayv1.Namespace(r.namespace))), string(parent.ParentRef.Name)}]
			if c := s.unmet(parent.Conditions, shortGrace, conditions...); c != nil && c.Type == "Accepted" && cause != nil && cause.cause == finding.RouteRejected {
				s.blame(cause, r)
			} else if c != nil {
				s.rejected(r, c, "")
			}
		}
	}
}

// servedByMuster reports whether Muster's controller has written the status of an Ingress or an HTTPRoute.
func servedByMuster(obj metav1.Object) bool {
	if ing, ok := obj.(*networkingv1.Ingress); ok {
		return len(ing.Status.LoadBalancer.Ingress) > 0 && !ingressclass.AddressedByAnother(ing)
	}
	route, ok := obj.(*gatewayv1.HTTPRoute)
	return ok && slices.ContainsFunc(route.Status.Parents, func(p gatewayv1.RouteParentStatus) bool {
		return strings.HasPrefix(string(p.ControllerName), "muster.io/")
	})
}
