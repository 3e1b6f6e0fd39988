package translate

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/cmd/muster/internal/compose/project"
	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

const nginx = "nginx.ingress.kubernetes.io/"

// match selects requests. An empty host matches all hosts.
type match struct {
	host, path string
	exact      bool
}

// route is a Traefik router or a value of --domain, and becomes one Ingress.
type route struct {
	name    string
	at      project.Path
	service *service
	port    int32
	matches []match
	// tls serves HTTPS, and redirects HTTP unless plain is also true.
	tls, plain bool
	issuer     string
	// annotations have no prefix yet.
	annotations map[string]string
	// strip is the prefix to remove from paths, and users are the lines of an htpasswd file.
	strip, users string
}

func (t *translator) addIngresses() {
	var routes []*route
	for _, value := range t.options.Domains {
		r, err := t.domainRoute(value)
		if err != nil {
			t.errors = append(t.errors, fmt.Sprintf("--domain %s: %v", value, err))
			continue
		}
		routes = append(routes, r)
	}
	for _, s := range t.active {
		labelled := t.traefikRoutes(s)
		if len(labelled) > 0 {
			t.checkProxies()
			routes = append(routes, labelled...)
		}
	}
	// One Ingress serves both HTTPS and HTTP, so a route for HTTPS replaces the same route for HTTP.
	slices.SortStableFunc(routes, httpsFirst)
	served := map[match]*route{}
	for _, r := range routes {
		r.matches = slices.DeleteFunc(r.matches, func(m match) bool {
			if served[m] == nil {
				served[m] = r
				return false
			}
			t.merge(r, served[m], m)
			return true
		})
	}
	for _, r := range routes {
		if len(r.matches) > 0 {
			t.addIngress(r)
		}
	}
}

func httpsFirst(a, b *route) int {
	switch {
	case a.tls == b.tls:
		return 0
	case a.tls:
		return -1
	}
	return 1
}

// merge handles a route that has a match in common with an earlier route.
func (t *translator) merge(r, earlier *route, m match) {
	sameBackend := r.service == earlier.service && r.port == earlier.port
	sameMiddlewares := maps.Equal(r.annotations, earlier.annotations) && r.strip == earlier.strip && r.users == earlier.users
	switch {
	case sameBackend && sameMiddlewares:
		earlier.plain = earlier.plain || r.plain
	case r.annotations["force-ssl-redirect"] != "" && earlier.tls:
	case earlier.tls && !r.tls && r.service == earlier.service:
		t.warn(r.at, "HTTP requests for %s%s are redirected to HTTPS, because one path cannot have two sets of middlewares", m.host, m.path)
	default:
		t.reject(r.at, "%s%s is already routed to the service %s; remove one of the two routes", m.host, m.path, earlier.service.Name)
	}
}

func (t *translator) domainRoute(value string) (*route, error) {
	target, host, _ := strings.Cut(value, "=")
	name, number, hasPort := strings.Cut(target, ":")
	host = strings.ToLower(host)
	s := t.byName[name]
	hasInvalidPort := hasPort && port(number) == 0
	switch {
	case !isHost(host) || hasInvalidPort:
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
		return nil, fmt.Errorf("the service does not have exactly one port; name the container's port, as in %s:8080=%s", name, host)
	}
	isPublic := strings.Contains(host, ".") && !strings.HasSuffix(host, ".localhost") // No CA issues certificates for local names.
	return &route{
		name:    host,
		at:      s.at,
		service: s,
		port:    candidates[0],
		matches: []match{{host: host, path: "/"}},
		tls:     isPublic,
		plain:   !isPublic,
		issuer:  "letsencrypt",
	}, nil
}

func isHost(host string) bool {
	_, notIP := netip.ParseAddr(host)
	return notIP != nil && len(validation.IsDNS1123Subdomain(host)) == 0
}

func tcpPorts(s *service) (numbers []int32) {
	for _, p := range declaredPorts(s) {
		if p.Protocol == corev1.ProtocolTCP {
			numbers = append(numbers, p.Port)
		}
	}
	return numbers
}

func (t *translator) addIngress(r *route) {
	s := r.service
	s.routed = appendNew(s.routed, r.port)
	name := hashedName(s.object+"-"+r.name, s.Name, r.name)
	ingress := &networkingv1.Ingress{ObjectMeta: t.meta(name, s.pod)}
	ingress.Spec.IngressClassName = new(ingressclass.Muster)
	for key, value := range r.annotations {
		ingress.Annotations[nginx+key] = value
	}
	if r.users != "" {
		ingress.Annotations[nginx+"auth-type"] = "basic"
		data := map[string][]byte{"auth": []byte(r.users)}
		ingress.Annotations[nginx+"auth-secret"] = t.addSecret(r.at, s.pod, s.object+"-users", data)
	}
	if r.strip != "" {
		ingress.Annotations[nginx+"rewrite-target"] = "/$1"
		ingress.Annotations[nginx+"x-forwarded-prefix"] = r.strip
	}
	if r.plain {
		ingress.Annotations[nginx+"ssl-redirect"] = "false"
	}
	scheme := "http://"
	if r.tls {
		scheme = "https://"
	}
	var hosts []string
	for _, m := range r.matches {
		rule := &networkingv1.HTTPIngressRuleValue{Paths: []networkingv1.HTTPIngressPath{t.ingressPath(r, m)}}
		ingress.Spec.Rules = append(ingress.Spec.Rules, networkingv1.IngressRule{
			Host:             m.host,
			IngressRuleValue: networkingv1.IngressRuleValue{HTTP: rule},
		})
		if m.host != "" {
			hosts = appendNew(hosts, m.host)
			s.urls = appendNew(s.urls, scheme+m.host+strings.TrimSuffix(m.path, "/"))
		}
	}
	if r.tls {
		t.addCertificates(r, hosts, ingress)
	}
	t.add(networkingv1.SchemeGroupVersion.WithKind("Ingress"), ingress)
}

func (t *translator) addCertificates(r *route, hosts []string, ingress *networkingv1.Ingress) {
	issuer := cmp.Or(extension(t.project.Extensions, "issuer"), r.issuer)
	for _, host := range hosts {
		secret := hashedName("tls-"+host, host)
		ingress.Spec.TLS = append(ingress.Spec.TLS, networkingv1.IngressTLS{Hosts: []string{host}, SecretName: secret})
		if issuer == "" || issuer == "none" {
			t.warn(r.at, "%s has the default certificate; set x-muster.issuer to letsencrypt, or create the TLS Secret %s", host, secret)
		} else {
			ingress.Annotations[ingressconfig.CertificateKey] = issuer
		}
	}
	if len(hosts) == 0 && !r.plain {
		ingress.Annotations[nginx+"force-ssl-redirect"] = "true"
	}
}

// ingressPath matches a prefix character by character, as Traefik does.
func (t *translator) ingressPath(r *route, m match) networkingv1.HTTPIngressPath {
	path := networkingv1.HTTPIngressPath{Path: m.path, PathType: new(networkingv1.PathTypeImplementationSpecific)}
	path.Backend.Service = &networkingv1.IngressServiceBackend{
		Name: r.service.object,
		Port: networkingv1.ServiceBackendPort{Number: r.port},
	}
	rest, hasPrefix := strings.CutPrefix(m.path, r.strip)
	prefix := regexp.QuoteMeta(r.strip)
	switch {
	case r.strip == "" && m.exact:
		path.PathType = new(networkingv1.PathTypeExact)
	case r.strip == "" && m.path == "/":
		path.PathType = new(networkingv1.PathTypePrefix)
	case r.strip == "":
	case hasPrefix:
		slash := "/?"
		if strings.HasPrefix(rest, "/") {
			slash = "/"
		}
		end := ".*)"
		if m.exact {
			end = ")$"
		}
		path.Path = prefix + slash + "(" + regexp.QuoteMeta(strings.TrimPrefix(rest, "/")) + end
	case m.path == "/" && !m.exact:
		path.Path = "/(?:" + prefix[1:] + "/?)?(.*)"
	default:
		t.reject(r.at, "the path %s does not begin with the prefix %s of stripPrefix; use a separate router for the path", m.path, r.strip)
	}
	return path
}
