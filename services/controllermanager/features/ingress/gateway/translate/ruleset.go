package translate

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

// ruleset is the rules of a route as one Gateway serves them.
type ruleset struct {
	translation *Translation
	gateway     *gateway
	route       *route

	// rules has one entry for each match of an HTTP or gRPC route. backends is for streams.
	rules    []rule
	backends []ingressconfig.Backend
	// policies target the Services that the rules route to.
	policies []target
	claims   []claim

	// unresolved is the first reference that cannot be resolved.
	unresolved *fault
	// invalid says what is wrong with the rules that cannot be served; valid counts the others.
	invalid []string
	valid   int
}

// rule is a proxy route and its precedence. The matching rule with the highest rank wins.
type rule struct {
	ingressconfig.Route
	rank [5]int
}

func (s *ruleset) source() ingressconfig.Source {
	return ingressconfig.Source{Kind: s.route.kind, Namespace: s.route.namespace, Name: s.route.name}
}

func (s *ruleset) rejected() *fault {
	if s.valid > 0 || len(s.invalid) == 0 {
		return nil
	}
	return faultf(gatewayv1.RouteReasonUnsupportedValue, "%s", strings.Join(s.invalid, "; "))
}

// note counts a rule as valid, or records its first error.
func (s *ruleset) note(index int, err error) {
	if err == nil {
		s.valid++
	} else {
		s.invalid = append(s.invalid, fmt.Sprintf("spec.rules[%d]: %v", index, err))
	}
}

// addRule adds action for each of the matches. A rule that cannot be served still matches its requests and
// fails them, because the unsupported filter could be an access restriction.
func addRule[M any](s *ruleset, index int, matches []M, read func(M) (rule, error), action ingressconfig.Route, err error) {
	if key := annotations.Misplaced(s.route.object.GetAnnotations()); key != "" {
		err = fmt.Errorf("the annotation %s restricts access only on an Ingress: remove the annotation, or use an Ingress", key)
	}
	if err != nil {
		action = ingressconfig.Route{Status: s.failure()}
	} else if action.Filters.Redirect == nil && !slices.ContainsFunc(action.Backends, func(b ingressconfig.Backend) bool { return b.Weight > 0 }) {
		action.Status = s.failure()
	}
	action.Source = s.source()
	if len(matches) == 0 {
		matches = make([]M, 1)
	}
	for _, m := range matches {
		r, wrong := read(m)
		if err = cmp.Or(err, wrong); wrong == nil {
			action.Match = r.Match
			s.rules = append(s.rules, rule{action, r.rank})
		}
	}
	s.note(index, err)
}

// failure returns the status for what cannot be served. gRPC clients read a 503 as UNAVAILABLE.
func (s *ruleset) failure() int {
	if s.route.kind == "GRPCRoute" {
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

func readStream[R gatewayv1.TLSRouteRule | gatewayv1.TCPRouteRule | gatewayv1.UDPRouteRule](s *ruleset, rules []R) {
	for i, r := range rules {
		if i > 0 {
			s.note(i, errors.New("only one rule is supported: put all backendRefs in the first rule"))
			continue
		}
		for _, ref := range gatewayv1.TCPRouteRule(r).BackendRefs {
			b, _, _ := s.backend(ref)
			s.backends = append(s.backends, b)
		}
		s.note(i, nil)
	}
}

// backend resolves a reference to a backend, its Service and its port. An unresolved backend keeps its share
// of the requests, and fails them.
func (s *ruleset) backend(ref gatewayv1.BackendRef) (ingressconfig.Backend, *corev1.Service, *corev1.ServicePort) {
	b := ingressconfig.Backend{Weight: int(ptr.Deref(ref.Weight, 1))}
	to := reference{kind: "Service", namespace: s.route.namespace}.with(ref.Group, ref.Kind, ref.Namespace, ref.Name)
	service, port, f := s.servicePort(to, ptr.Deref(ref.Port, 0))
	if f != nil {
		s.unresolved, b.Status, b.Problem = cmp.Or(s.unresolved, f), s.failure(), f.message
		return b, nil, nil
	}
	b.Namespace, b.Service, b.PortName = to.namespace, to.name, port.Name
	return b, service, port
}

func (s *ruleset) servicePort(to reference, number gatewayv1.PortNumber) (*corev1.Service, *corev1.ServicePort, *fault) {
	if !to.isCore("Service") {
		return nil, nil, faultf(gatewayv1.RouteReasonInvalidKind, "%s: a backend must be a Service", to)
	}
	if f := s.translation.permit(s.route.reference, to); f != nil {
		return nil, nil, f
	}
	service := s.translation.service(s.route.reference, to)
	if service == nil {
		return nil, nil, faultf(gatewayv1.RouteReasonBackendNotFound, "there is no %s", to)
	}
	// The external name could point to a Service in any namespace, bypassing ReferenceGrants.
	if service.Spec.Type == corev1.ServiceTypeExternalName {
		return nil, nil, faultf(gatewayv1.RouteReasonInvalidKind, "%s has type ExternalName, which is not supported: use a Service without a selector and an EndpointSlice", to)
	}
	if f := s.permitEndpoints(service, to); f != nil {
		return nil, nil, f
	}
	protocol := corev1.ProtocolTCP
	if s.route.kind == "UDPRoute" {
		protocol = corev1.ProtocolUDP
	}
	for i, port := range service.Spec.Ports {
		if port.Port == number && cmp.Or(port.Protocol, corev1.ProtocolTCP) == protocol {
			return service, &service.Spec.Ports[i], nil
		}
	}
	return nil, nil, faultf(gatewayv1.RouteReasonBackendNotFound, "%s has no %s port %d", to, protocol, number)
}

// permitEndpoints covers what a ReferenceGrant cannot: a Service whose endpoints are in yet another namespace.
func (s *ruleset) permitEndpoints(service *corev1.Service, to reference) *fault {
	rule := s.translation.cluster.Grants
	if rule == nil {
		return nil
	}
	denials := rule.Endpoints(service, backendgrant.Use{Namespace: s.route.namespace})
	if len(denials) == 0 {
		return nil
	}
	return faultf(gatewayv1.RouteReasonRefNotPermitted, "%s points to %s, which is not shared with this namespace: to share the backend, run `%s`",
		to, denials[0], denials[0].Command())
}

// httpBackend is backend for HTTP and gRPC routes.
func (s *ruleset) httpBackend(ref gatewayv1.BackendRef) ingressconfig.Backend {
	b, service, port := s.backend(ref)
	if b.Status != 0 {
		return b
	}
	var err error
	if b.Check, err = ingressconfig.CheckOf(service, *port); err != nil {
		s.unresolved = cmp.Or(s.unresolved, faultf("InvalidHealthCheck", "%v", err))
	}
	b = s.secure(b)
	protocol := ptr.Deref(port.AppProtocol, "")
	b.HTTP2 = s.route.kind == "GRPCRoute" || protocol == "kubernetes.io/h2c"
	if protocol == "kubernetes.io/wss" && b.TLS == nil && b.Status == 0 {
		b.Status = s.failure()
		s.unresolved = cmp.Or(s.unresolved, faultf(gatewayv1.RouteReasonUnsupportedProtocol,
			"the Service %s/%s has the appProtocol %s: create a BackendTLSPolicy for it", b.Namespace, b.Service, protocol))
	}
	return b
}
