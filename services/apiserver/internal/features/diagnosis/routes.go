package diagnosis

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/internal/process/instant"
)

// routeRules finds the problems of Ingresses, Gateways and their routes.
type routeRules struct {
	*scan
	nodes    *nodeRules
	services *serviceRules
	policies *policyRules
	uptime   *uptimeRules
	// traffic has the intervals of the backends with failed requests. It is built on demand.
	traffic map[routeBackend][]Interval
	// causes has the problem that keeps requests from a route's backend Service.
	causes map[routeBackend]*problem
}

type routeBackend struct {
	route   ref
	service string
}

func (s *routeRules) run() {
	s.certificates()
	s.ingresses()
	s.gateways()
	s.httpRoutes()
	s.requestErrors()
}

// maxBackends limits the backends that are checked for one route.
const maxBackends = 100

// problemOf returns the problem for a cause that package routecheck has found. since applies if the cause has no start.
func problemOf(c *routecheck.Cause, subject ref, since time.Time, next command) *problem {
	p := &problem{
		cause:       c.Code,
		subject:     subject,
		since:       cmp.Or(c.Since, since),
		undated:     c.Since.IsZero(),
		title:       c.Title,
		explanation: c.Explanation,
		next:        c.NextStep,
		command:     next,
	}
	if c.Severity == finding.Failing {
		p.health = failing
	}
	return p
}

func (r ref) route() routecheck.Route { return routecheck.Route{Kind: r.kind.name, Name: r.name} }

// backend checks a route's reference to a port of a Service in its namespace. It reports whether the reference
// is invalid.
func (s *routeRules) backend(k kind, obj metav1.Object, name string, named networkingv1.ServiceBackendPort) (invalid bool) {
	r := k.of(obj)
	key := routeBackend{r, name}
	route := r.route()
	route.Ingress, _ = obj.(*networkingv1.Ingress)
	service, missing := get[corev1.Service](s.scan, ref{services, r.namespace, name})
	if missing {
		p := problemOf(route.MissingService(name), r, modified(obj), services.in(r.namespace).list())
		p.id = identify(p.cause, r.namespace, name)
		p.title += forHosts(obj, name)
		s.causes[key] = s.report(p)
		return true
	}
	if service == nil || service.Spec.Type == corev1.ServiceTypeExternalName {
		return false
	}
	port, wrong := route.Port(service, named)
	if wrong != nil {
		p := problemOf(wrong, r, instant.Latest(modified(obj), modified(service)), r.edit())
		p.id = identify(p.cause, r.namespace, name, routecheck.PortText(named))
		p.title += forHosts(obj, name)
		s.causes[key] = s.report(p)
		return true
	}
	if p := s.unreachable(r, service, port, servedByMuster(obj)); p != nil {
		s.causes[key] = p
		s.blame(p, r)
	}
	return false
}

// unreachable returns the problem that keeps a route's requests from the pods behind a valid port. served is set if
// Muster's proxies serve the route.
func (s *routeRules) unreachable(r ref, service *corev1.Service, port corev1.ServicePort, served bool) *problem {
	if s.stoppedInPlace(service) {
		return nil
	}
	route := r.kind.name + " " + r.name
	if p := s.services.backends[services.of(service)]; p != nil {
		p = s.report(p)
		p.health = failing
		if p.cause != finding.NotReady || !servesUnready(service) {
			p.note("route", route+" responds with 503.")
		}
		return p
	}
	if p := s.services.targetPort(service, port, true); p != nil {
		switch {
		case p.suspected:
			p.note("route", "If nothing listens on the target port, "+route+" responds with 502.")
		case p.health == failing:
			p.note("route", route+" cannot reach the pods.")
		}
		return p
	}
	if !served {
		return nil
	}
	return s.policies.blocksProxies(r, service, port, s.failing(r, service.Name))
}

// servesUnready reports whether a Service forwards to pods that are not ready, as a Compose service's does.
func servesUnready(service *corev1.Service) bool {
	return service.Spec.PublishNotReadyAddresses || dockercompat.Enabled(service.Annotations, dockercompat.NotReadyFallback)
}

func (s *routeRules) ingresses() {
	for ing := range each[networkingv1.Ingress](s.scan, ingresses, s.namespace) {
		if ing.DeletionTimestamp != nil || !s.past(ing.CreationTimestamp.Time, shortGrace) {
			continue
		}
		for _, b := range backendsOf(ing) {
			s.backend(ingresses, ing, b.Name, b.Port)
		}
		var names []string
		for _, t := range ing.Spec.TLS {
			names = append(names, t.SecretName)
		}
		s.tlsSecrets(ingresses.of(ing), names)
		s.routeWarnings(ingresses, ing)
	}
}

// backendsOf returns the distinct ports of Services in its namespace that an Ingress or an HTTPRoute forwards to.
func backendsOf(route metav1.Object) (all []networkingv1.IngressServiceBackend) {
	add := func(b *networkingv1.IngressServiceBackend) {
		// The port use-annotation marks an action of the AWS load balancer controller.
		if b != nil && b.Port.Name != "use-annotation" && len(all) < maxBackends && !slices.Contains(all, *b) {
			all = append(all, *b)
		}
	}
	if ing, ok := route.(*networkingv1.Ingress); ok {
		add(ptr.Deref(ing.Spec.DefaultBackend, networkingv1.IngressBackend{}).Service)
		for _, rule := range ing.Spec.Rules {
			for _, path := range ptr.Deref(rule.HTTP, networkingv1.HTTPIngressRuleValue{}).Paths {
				add(path.Backend.Service)
			}
		}
		return all
	}
	for _, rule := range ptr.Deref(as[gatewayv1.HTTPRoute](route), gatewayv1.HTTPRoute{}).Spec.Rules {
		for _, b := range rule.BackendRefs {
			add(localBackend(b.BackendRef, route.GetNamespace()))
		}
	}
	return all
}

// localBackend returns nil for a backend in another namespace. That is left to the conditions, which respect ReferenceGrants.
func localBackend(b gatewayv1.BackendRef, namespace string) *networkingv1.IngressServiceBackend {
	isService := ptr.Deref(b.Group, "") == "" && ptr.Deref(b.Kind, "Service") == "Service"
	isLocal := b.Namespace == nil || string(*b.Namespace) == namespace
	if !isService || !isLocal || b.Port == nil || ptr.Deref(b.Weight, 1) <= 0 {
		return nil
	}
	return &networkingv1.IngressServiceBackend{Name: string(b.Name), Port: networkingv1.ServiceBackendPort{Number: *b.Port}}
}

// routeWarnings reports the warnings of the ingress controllers that affect requests.
func (s *routeRules) routeWarnings(k kind, obj metav1.Object) {
	r := k.of(obj)
	events := s.warnings(k, obj)
	for _, e := range events {
		found := cause.OfEvent(e)
		p := problemOf(r.route().Warned(found, e.Message), r, s.began(k, obj, e), r.explain())
		p.title += forHosts(obj, "")
		switch {
		case found.Code == finding.CertificateFailed && hasFailedOrder(events, found.Subject.Name):
		case found.Code == finding.CertificateFailed:
			s.failedCertificate(p, ref{secrets, r.namespace, found.Subject.Name})
		case found.Code == finding.RoutePending:
			s.unserved(p)
		case found.Severity != finding.Failing:
		case e.Reason == "UnknownClass" || e.Reason == "UnknownParent": // Routes may share the missing object.
			p.id = identify(p.cause, r.namespace, e.Message)
			s.report(p)
		default:
			s.report(p)
		}
	}
}

// hasFailedOrder reports whether the ACME client explains why a Secret has no valid certificate.
func hasFailedOrder(events []*corev1.Event, secret string) bool {
	return slices.ContainsFunc(events, func(e *corev1.Event) bool { return cause.IsFailedOrder(e, secret) })
}

// failedCertificate reports a route without a valid certificate. The Secret has no name if it is unknown.
func (s *routeRules) failedCertificate(p *problem, secret ref) {
	if known := s.blamed[secret]; known != nil {
		s.blame(known, p.subject)
		return
	}
	if !s.past(p.since, grace) {
		return
	}
	p.cause = finding.CertificateFailed
	p.health = degraded
	p.title = s.titleName(p.subject) + " has a certificate problem"
	p.next = "Check the TLS Secret. For ACME with HTTP-01, check that the host's DNS record points to the cluster, and that port 80 is open."
	if secret.name != "" { // Routes may share the Secret.
		p.id = secret.id(p.cause)
	}
	s.report(p)
}

// unserved reports a route without an address. The proxies, which all routes share, are the likely cause.
func (s *routeRules) unserved(p *problem) {
	if !s.past(p.since, grace) {
		return
	}
	if known := s.blamed[ref{daemonSets, ingressconfig.Namespace, "proxy"}]; known != nil {
		s.blame(known, p.subject)
		return
	}
	p.cause = finding.RoutePending
	p.id = identify(p.cause, p.explanation)
	p.title = s.titleName(p.subject) + " has no address"
	p.next = "Check the ingress proxies and their load balancer."
	s.report(p)
}
