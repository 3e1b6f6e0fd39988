package problems

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/warning"
)

// maxBackends limits the backends that are checked for one Ingress.
const maxBackends = 100

// backend checks a route's reference to a port of a Service in its namespace. It reports whether the reference
// is invalid.
func (s *scan) backend(k kind, route metav1.Object, name string, port networkingv1.ServiceBackendPort) bool {
	r, target := k.of(route), ref{services, route.GetNamespace(), name}
	code := http.StatusServiceUnavailable
	if k == httpRoutes { // The Gateway API requires this code for an invalid backend.
		code = http.StatusInternalServerError
	}
	service, missing := get[corev1.Service](s, target)
	if missing {
		s.report(&problem{id: identify("MissingService", r.namespace, name), cause: "MissingService", subject: r, health: failing, since: modified(route),
			title: "Service " + name + " is missing", explanation: fmt.Sprintf("%s %s responds with %d, because its backend, Service %s, does not exist.", k.name, r.name, code, name),
			next: "Create the Service, or correct the backend's name.", command: shell("kubectl get services -n %s", r.namespace)})
		return true
	}
	if service == nil || service.Spec.Type == corev1.ServiceTypeExternalName {
		return false
	}
	i := slices.IndexFunc(service.Spec.Ports, func(p corev1.ServicePort) bool {
		return p.Port == port.Number || port.Name != "" && p.Name == port.Name
	})
	if i < 0 {
		var offered []string
		for _, p := range service.Spec.Ports[:min(len(service.Spec.Ports), maxSamples)] {
			offered = append(offered, portText(p.Name, p.Port))
		}
		s.report(&problem{cause: "WrongPort", subject: r, health: failing, since: latest(modified(route), modified(service)), title: r.name + " routes to a port that does not exist",
			explanation: fmt.Sprintf("%s %s responds with %d, because Service %s has no port %s. It has %s.", k.name, r.name, code, name,
				cmp.Or(port.Name, fmt.Sprint(port.Number)), cmp.Or(enumerate(offered), "no ports")),
			next: "Use the Service's port in the backend, not the container's port.", command: r.edit()})
		return true
	}
	if p := s.backends[target]; p != nil {
		if p = s.report(p); !p.unavailable {
			p.explanation += fmt.Sprintf(" %s %s responds with 503.", k.name, r.name)
		}
		p.health, p.unavailable = failing, true
		s.blame(p, r)
	} else if p := s.numericPort(service, service.Spec.Ports[i]); p != nil {
		if !p.unavailable {
			p.explanation += fmt.Sprintf(" If nothing listens on the target port, %s %s responds with 502.", k.name, r.name)
		}
		p.unavailable = true
		s.blame(p, r)
	}
	return false
}

func (s *scan) ingresses() {
	for ing := range each[networkingv1.Ingress](s, ingresses, s.namespace) {
		if ing.DeletionTimestamp != nil || !s.past(ing.CreationTimestamp.Time, shortGrace) {
			continue
		}
		backends := []*networkingv1.IngressBackend{ing.Spec.DefaultBackend}
		for _, rule := range ing.Spec.Rules {
			for _, path := range ptr.Deref(rule.HTTP, networkingv1.HTTPIngressRuleValue{}).Paths {
				backends = append(backends, &path.Backend)
			}
		}
		checked := map[networkingv1.IngressServiceBackend]bool{}
		for _, b := range backends {
			// The port use-annotation marks an action of the AWS load balancer controller.
			if b != nil && b.Service != nil && b.Service.Port.Name != "use-annotation" && !checked[*b.Service] && len(checked) < maxBackends {
				checked[*b.Service] = true
				s.backend(ingresses, ing, b.Service.Name, b.Service.Port)
			}
		}
		var names []string
		for _, t := range ing.Spec.TLS {
			names = append(names, t.SecretName)
		}
		s.routeWarnings(ingresses, ing)
		s.tlsSecrets(ingresses.of(ing), names)
	}
}

// routeWarnings reports the warnings of the ingress controllers that affect requests.
func (s *scan) routeWarnings(k kind, obj metav1.Object) {
	r := k.of(obj)
	for _, e := range s.warnings(k, obj) {
		p := &problem{cause: "RouteRejected", subject: r, health: failing, title: k.name + " " + r.name + " is misconfigured",
			explanation: sentence(e.Message), next: "Correct the " + k.name + ".", command: r.explain()}
		switch p.since = s.began(k, obj, e); {
		case e.Reason == "CertificateFailed" || e.Reason == "CertificateRefused" || e.Reason == "InvalidCertificate":
			if cause := s.blamed[ref{secrets, r.namespace, between(e.Message, `Secret "`, `"`)}]; cause != nil {
				s.blame(cause, r)
				continue
			}
			p.cause, p.health, p.title, p.next = "CertificateFailed", degraded, r.name+" has a certificate problem", "Check the TLS Secret. For ACME with HTTP-01, check that the host's DNS record points to the cluster, and that port 80 is open."
			if !s.past(p.since, grace) {
				continue
			}
		case e.Reason == "Pending":
			if s.past(p.since, grace) {
				s.unserved(p)
			}
			continue
		case e.Reason != "UnknownClass" && e.Reason != "UnknownParent" && !strings.HasSuffix(e.Message, "returns 503") && !warning.BlocksIngress(e.Reason, e.Message):
			continue
		}
		s.report(p)
	}
}

// unserved reports a route without an address. The proxies, which all routes share, are the likely cause.
func (s *scan) unserved(p *problem) {
	if cause := s.blamed[ref{daemonSets, ingressconfig.Namespace, "proxy"}]; cause != nil {
		s.blame(cause, p.subject)
		return
	}
	p.id, p.cause, p.title, p.next = identify("RoutePending", p.explanation), "RoutePending", p.subject.name+" has no address", "Check the ingress proxies and their load balancer."
	s.report(p)
}

// tlsSecrets reports the certificates of a route that have expired or are about to.
func (s *scan) tlsSecrets(route ref, names []string) {
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		r := ref{secrets, route.namespace, name}
		if cause := s.blamed[r]; cause != nil {
			s.blame(cause, route)
			continue
		}
		secret, _ := get[corev1.Secret](s, r)
		if secret == nil {
			continue
		}
		block, _ := pem.Decode(secret.Data[corev1.TLSCertKey])
		if block == nil {
			continue
		}
		if leaf, err := x509.ParseCertificate(block.Bytes); err == nil {
			if p := s.expiry("The certificate in Secret "+name, leaf.NotBefore, leaf.NotAfter, 14*24*time.Hour); p != nil {
				p.subject, p.next, p.command = r, "Replace the certificate, or find out why it is not renewed.", route.explain()
				s.blame(s.report(p), route)
			}
		}
	}
}

// certificate has the fields of cert-manager's Certificate that the rule needs.
type certificate struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		SecretName string `json:"secretName"`
	} `json:"spec"`
	Status struct {
		Conditions []metav1.Condition `json:"conditions"`
	} `json:"status"`
}

func (s *scan) certificates() {
	for cert := range each[certificate](s, certificates, s.namespace, healthy) {
		if c := s.unmet(cert.Status.Conditions, longGrace, "Ready"); c != nil {
			r := certificates.of(cert)
			s.blamed[ref{secrets, r.namespace, cert.Spec.SecretName}] = s.report(&problem{cause: "CertificateFailed", subject: r, since: c.LastTransitionTime.Time,
				title: "Certificate " + r.name + " is not ready", explanation: sentence(c.Message), next: "Check the Certificate's events and its issuer.", command: r.describe()})
		}
	}
}

// unmet returns the first of the named conditions that has been false for a grace period.
func (s *scan) unmet(conditions []metav1.Condition, period time.Duration, names ...string) *metav1.Condition {
	for _, name := range names {
		if c := apimeta.FindStatusCondition(conditions, name); c != nil && c.Status == metav1.ConditionFalse && s.past(c.LastTransitionTime.Time, period) {
			return c
		}
	}
	return nil
}

func (s *scan) rejected(r ref, c *metav1.Condition, prefix string) {
	s.report(&problem{cause: "RouteRejected", subject: r, health: failing, since: c.LastTransitionTime.Time, title: r.kind.name + " " + r.name + " is misconfigured",
		explanation: prefix + sentence(cmp.Or(c.Message, c.Reason)), next: "Correct the " + r.kind.name + ", or what it refers to.", command: r.explain()})
}

func (s *scan) gateways() {
	for gateway := range each[gatewayv1.Gateway](s, gateways, s.namespace) {
		r := gateways.of(gateway)
		var names []string
		for _, l := range gateway.Spec.Listeners {
			for _, c := range ptr.Deref(l.TLS, gatewayv1.ListenerTLSConfig{}).CertificateRefs {
				if c.Namespace == nil || string(*c.Namespace) == r.namespace {
					names = append(names, string(c.Name))
				}
			}
		}
		s.routeWarnings(gateways, gateway)
		if s.tlsSecrets(r, names); s.blamed[r] != nil {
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

func (s *scan) httpRoutes() {
	for route := range each[gatewayv1.HTTPRoute](s, httpRoutes, s.namespace) {
		if route.DeletionTimestamp != nil || !s.past(route.CreationTimestamp.Time, shortGrace) {
			continue
		}
		r, conditions := httpRoutes.of(route), []string{"Accepted", "ResolvedRefs"}
		for _, rule := range route.Spec.Rules {
			for _, b := range rule.BackendRefs {
				// A backend in another namespace is left to the conditions, which respect ReferenceGrants.
				local := ptr.Deref(b.Group, "") == "" && ptr.Deref(b.Kind, "Service") == "Service" && (b.Namespace == nil || string(*b.Namespace) == r.namespace)
				if local && b.Port != nil && ptr.Deref(b.Weight, 1) > 0 && s.backend(httpRoutes, route, string(b.Name), networkingv1.ServiceBackendPort{Number: *b.Port}) {
					conditions = conditions[:1]
				}
			}
		}
		s.routeWarnings(httpRoutes, route)
		for _, parent := range route.Status.Parents {
			cause := s.blamed[ref{gateways, string(ptr.Deref(parent.ParentRef.Namespace, gatewayv1.Namespace(r.namespace))), string(parent.ParentRef.Name)}]
			if c := s.unmet(parent.Conditions, shortGrace, conditions...); c != nil && c.Type == "Accepted" && cause != nil && cause.cause == "RouteRejected" {
				s.blame(cause, r)
			} else if c != nil {
				s.rejected(r, c, "")
			}
		}
	}
}
