package translate

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/traefik"
	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/publicname"
)

const nginx = "nginx.ingress.kubernetes.io/"

// route is a Traefik router or a value of --domain, and becomes one Ingress.
type route struct {
	traefik.Router
	service  *service
	isDomain bool
}

func (t *translator) addIngresses() {
	var routes []*route
	for _, value := range t.options.Domains {
		r, err := t.domainRoute(value)
		if err != nil {
			t.errors = append(t.errors, fmt.Sprintf("%s: %v", t.describeDomain(value), err))
			continue
		}
		routes = append(routes, r)
	}
	reader := t.traefikReader()
	routes = append(routes, t.traefikRoutes(reader)...)
	t.plan.Protections = reader.Protections()
	if t.options.Stack.Root != "" {
		reader.CheckSharedProxies()
	}
	// One Ingress serves both HTTPS and HTTP, so a route for HTTPS replaces the same route for HTTP.
	slices.SortStableFunc(routes, httpsFirst)
	served := map[traefik.Match]*route{}
	for _, r := range routes {
		r.Matches = slices.DeleteFunc(r.Matches, func(m traefik.Match) bool {
			if served[m] == nil {
				served[m] = r
				return false
			}
			t.merge(r, served[m], m)
			return true
		})
	}
	for _, r := range routes {
		switch {
		case len(r.Matches) == 0:
		case r.Shadowed:
			t.warn(r.At, "the router %s is not served, as in Traefik, because its entry point redirects to HTTPS; "+
				"move it to the entry point for HTTPS", r.Name)
		default:
			t.addIngress(r)
			if !r.isDomain {
				reader.CheckServed(&r.Router, t.isNew(r))
			}
			if !r.TLS && !reader.KnowsEntryPoints() {
				t.warnOfPlainHTTP(r)
			}
		}
	}
}

// isNew reports whether a route is not served yet. Without a cluster, only a source's later deployment can know that.
func (t *translator) isNew(r *route) bool {
	isConverted := t.options.Names.Project == "" && t.options.Stack.Root == ""
	return isConverted || t.options.Names.lacks("Ingress", t.ingressName(r))
}

func httpsFirst(a, b *route) int {
	switch {
	case a.TLS == b.TLS:
		return 0
	case a.TLS:
		return -1
	}
	return 1
}

// merge handles a route that has a match in common with an earlier route.
func (t *translator) merge(r, earlier *route, m traefik.Match) {
	sameBackend := r.service == earlier.service && r.Port == earlier.Port
	switch {
	case sameBackend && r.Middlewares.Equal(earlier.Middlewares):
		earlier.Plain = earlier.Plain || r.Plain
	case r.OnlyRedirects() && earlier.TLS:
	case earlier.TLS && !r.TLS && r.service == earlier.service:
		t.warn(r.At, "HTTP requests for %s%s are redirected to HTTPS, because one path cannot have two sets of middlewares", m.Host, m.Path)
	default:
		t.reject(r.At, "%s%s is already routed to the service %s; remove one of the two routes", m.Host, m.Path, earlier.service.Name)
	}
}

// describeDomain names a value of --domain. The dashboard, which also manages Git sources, does not have the flag's syntax.
func (t *translator) describeDomain(value string) string {
	_, host, _ := strings.Cut(value, "=")
	if t.project.InRepository() && host != "" {
		return "the domain " + host
	}
	return "--domain " + value
}

// domainAdvice says how to add a domain. target is SERVICE or SERVICE:PORT.
func (t *translator) domainAdvice(target string) string {
	name, _, _ := strings.Cut(target, ":")
	general := "add a domain for the service " + name
	return t.advice("add --domain "+target+"=HOST", general+" to the Git source", general)
}

func (t *translator) domainRoute(value string) (*route, error) {
	target, host, _ := strings.Cut(value, "=")
	name, number, hasPort := strings.Cut(target, ":")
	host = strings.ToLower(host)
	s := t.byName[name]
	hasInvalidPort := hasPort && port(number) == 0
	switch {
	case !traefik.IsHost(host) || hasInvalidPort:
		example := cmp.Or(strings.Split(name, ".")[0], "web")
		return nil, fmt.Errorf("write SERVICE:PORT=HOST, such as %s:8080=app.example.com", example)
	case s == nil || s.pod == nil:
		return nil, fmt.Errorf("the project has no enabled service %s; correct the name", name)
	}
	candidates := tcpPorts(s)
	if hasPort {
		candidates = []int32{port(number)}
	} else if slices.Contains(candidates, 80) {
		candidates = []int32{80}
	}
	if len(candidates) != 1 {
		example := t.advice(fmt.Sprintf(", as in %s:8080=%s", name, host), "", "")
		return nil, fmt.Errorf("the service does not have exactly one port; name the container's port%s", example)
	}
	router := traefik.Router{
		Name:    host,
		At:      s.at,
		Port:    candidates[0],
		Matches: []traefik.Match{{Host: host, Path: "/"}},
		TLS:     !isPlain(host),
		Plain:   isPlain(host),
		Issuer:  publicname.LetsEncrypt,
	}
	return &route{Router: router, service: s, isDomain: true}, nil
}

// isPlain reports whether a domain is served over HTTP, because it is meant for the user's own machine.
func isPlain(host string) bool {
	return !strings.Contains(host, ".") || strings.HasSuffix(host, ".localhost")
}

func tcpPorts(s *service) (numbers []int32) {
	for _, p := range declaredPorts(s) {
		if p.Protocol == corev1.ProtocolTCP {
			numbers = append(numbers, p.Port)
		}
	}
	return numbers
}

func (t *translator) ingressName(r *route) string {
	s := r.service
	return t.objectName("Ingress", hashedName(s.object+"-"+r.Name, s.Name, r.Name), s)
}

func (t *translator) addIngress(r *route) {
	s := r.service
	s.routed = appendNew(s.routed, r.Port)
	ingress := &networkingv1.Ingress{ObjectMeta: t.meta(t.ingressName(r), s.pod)}
	ingress.Spec.IngressClassName = new(ingressclass.Muster)
	t.addMiddlewares(r, ingress.Annotations)
	if r.Plain {
		ingress.Annotations[nginx+"ssl-redirect"] = "false"
	}
	scheme := "http://"
	if r.TLS {
		scheme = "https://"
	}
	var hosts []string
	for _, m := range r.Matches {
		rule := &networkingv1.HTTPIngressRuleValue{Paths: []networkingv1.HTTPIngressPath{t.ingressPath(r, m)}}
		ingress.Spec.Rules = append(ingress.Spec.Rules, networkingv1.IngressRule{
			Host: m.Host,
			HTTP: rule,
		})
		if m.Host != "" {
			hosts = appendNew(hosts, m.Host)
			s.urls = appendNew(s.urls, scheme+m.Host+strings.TrimSuffix(m.Path, "/"))
		}
	}
	if r.TLS {
		t.addCertificates(r, hosts, ingress)
	}
	t.add(networkingv1.SchemeGroupVersion.WithKind("Ingress"), ingress)
}

func (t *translator) addCertificates(r *route, hosts []string, ingress *networkingv1.Ingress) {
	issuer := cmp.Or(extension(t.project.Extensions, "issuer"), r.Issuer)
	for _, host := range hosts {
		secret := hashedName("tls-"+host, host)
		ingress.Spec.TLS = append(ingress.Spec.TLS, networkingv1.IngressTLS{Hosts: []string{host}, SecretName: secret})
		hasIssuer := issuer != "" && issuer != "none"
		switch {
		case publicname.IsPrivate(host) && (!hasIssuer || publicname.IsPublicIssuer(issuer)):
			t.warn(r.At, "%s", publicname.Notice(host, secret))
		case !hasIssuer:
			t.warn(r.At, "%s has the default certificate; set x-muster.issuer to letsencrypt, or create the TLS Secret %s", host, secret)
		default:
			ingress.Annotations[ingressconfig.CertificateKey] = issuer
		}
	}
	if len(hosts) == 0 && !r.Plain {
		ingress.Annotations[nginx+"force-ssl-redirect"] = "true"
	}
}

// ingressPath matches a prefix character by character, as Traefik does.
func (t *translator) ingressPath(r *route, m traefik.Match) networkingv1.HTTPIngressPath {
	path := networkingv1.HTTPIngressPath{Path: m.Path, PathType: new(networkingv1.PathTypeImplementationSpecific)}
	path.Backend.Service = &networkingv1.IngressServiceBackend{
		Name: t.objectName("Service", r.service.object, r.service),
		Port: networkingv1.ServiceBackendPort{Number: r.Port},
	}
	rest, hasPrefix := strings.CutPrefix(m.Path, r.Strip)
	prefix := regexp.QuoteMeta(r.Strip)
	switch {
	case r.Strip == "" && m.Exact:
		path.PathType = new(networkingv1.PathTypeExact)
	case r.Strip == "" && m.Path == "/":
		path.PathType = new(networkingv1.PathTypePrefix)
	case r.Strip == "":
	case hasPrefix:
		slash := "/?"
		if strings.HasPrefix(rest, "/") {
			slash = "/"
		}
		end := ".*)"
		if m.Exact {
			end = ")$"
		}
		path.Path = prefix + slash + "(" + regexp.QuoteMeta(strings.TrimPrefix(rest, "/")) + end
	case m.Path == "/" && !m.Exact:
		path.Path = "/(?:" + prefix[1:] + "/?)?(.*)"
	default:
		t.reject(r.At, "the path %s does not begin with the prefix of stripPrefix; use a separate router for the path", m.Path)
	}
	return path
}
