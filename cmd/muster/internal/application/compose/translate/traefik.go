package translate

import (
	"cmp"
	"encoding/json"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/traefik"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

func isTraefikLabel(key string) bool { return traefik.IsLabel(key) }

func (t *translator) traefikReader() *traefik.Reader {
	config := traefik.Config{
		Configs:   t.project.Configs,
		HasIssuer: extension(t.project.Extensions, "issuer") != "",
		Check:     t.project.Check,
		Warn:      t.warn,
		Reject:    t.reject,
	}
	for _, s := range t.all {
		config.Services = append(config.Services, t.traefikService(s))
	}
	return traefik.NewReader(config)
}

func (t *translator) traefikService(s *service) traefik.Service {
	described := traefik.Service{ServiceConfig: &s.ServiceConfig, At: s.at}
	_, enabled := t.project.Services[s.Name]
	described.IsProxy = enabled && program(s.Image) == "traefik"
	described.HasDomain = slices.ContainsFunc(t.options.Domains, func(domain string) bool {
		return strings.HasPrefix(domain, s.Name+":") || strings.HasPrefix(domain, s.Name+"=")
	})
	if ports := tcpPorts(s); len(ports) > 0 {
		described.DefaultPort = slices.Min(ports)
	}
	return described
}

func (t *translator) traefikRoutes(reader *traefik.Reader) (routes []*route) {
	for _, s := range t.active {
		for _, router := range reader.Routers(t.traefikService(s)) {
			routes = append(routes, &route{Router: router, service: s})
		}
	}
	return routes
}

// warnOfPlainHTTP is for a route to which an unknown entry point may have given HTTPS.
func (t *translator) warnOfPlainHTTP(r *route) {
	needsHTTPS := func(m traefik.Match) bool { return m.Host == "" || !isLocal(m.Host) }
	if slices.ContainsFunc(r.Matches, needsHTTPS) {
		t.warn(r.At, "the router %s has no HTTPS, and Traefik's entry points are unknown; "+
			"for HTTPS, add the label traefik.http.routers.%[1]s.tls.certresolver=letsencrypt", r.Name)
	}
}

// addMiddlewares sets the annotations of a route's Ingress, and adds the Secrets that they name.
func (t *translator) addMiddlewares(r *route, annotations map[string]string) {
	for key, value := range r.Annotations {
		annotations[nginx+key] = value
	}
	if address := r.Annotations["auth-url"]; address != "" {
		annotations[nginx+"auth-url"] = t.authURL(r, address)
	}
	if r.Users != "" {
		annotations[nginx+"auth-type"] = "basic"
		data := map[string][]byte{"auth": []byte(r.Users)}
		annotations[nginx+"auth-secret"] = t.addSecret(r.At, r.service.pod, r.service.object+"-users", data)
	}
	if r.Strip != "" {
		annotations[nginx+"rewrite-target"] = "/$1"
		annotations[nginx+"x-forwarded-prefix"] = r.Strip
	}
	if len(r.Redirects) > 0 {
		annotations[ingressconfig.RegexRedirectsKey] = annotationJSON(r.Redirects)
	}
	if len(r.RequestHeaders) > 0 {
		annotations[ingressconfig.RequestHeadersKey] = t.addRequestHeaders(r)
	}
	response := map[string]string{}
	if r.TLS && r.HSTS != "" {
		response["Strict-Transport-Security"] = r.HSTS
	}
	maps.Copy(response, r.ResponseHeaders)
	if len(response) > 0 {
		annotations[ingressconfig.ResponseHeadersKey] = annotationJSON(response)
	}
}

func annotationJSON(value any) string {
	text, _ := json.Marshal(value) // The callers pass plain data.
	return string(text)
}

// addRequestHeaders returns the name of a Secret, because request headers often have the backend's credentials.
func (t *translator) addRequestHeaders(r *route) string {
	name := hashedName(r.service.object+"-headers", r.service.Name, r.Name, r.RequestHeaders)
	secret := &corev1.Secret{ObjectMeta: t.meta(name, r.service.pod), Type: ingressconfig.HeadersSecretType, Data: map[string][]byte{}}
	for header, value := range r.RequestHeaders {
		secret.Data[header] = []byte(value)
	}
	return t.nameAndAdd(secret)
}

// authURL makes the address of a service resolvable and reachable for the ingress.
func (t *translator) authURL(r *route, address string) string {
	parsed, err := url.Parse(address)
	if err != nil {
		t.reject(r.At, "the address of forwardAuth is not a URL; correct it")
		return ""
	}
	defaultPort := "80"
	if parsed.Scheme == "https" {
		defaultPort = "443"
	}
	for _, s := range t.active {
		if slices.Contains(t.ownNames(s), parsed.Hostname()) {
			number := cmp.Or(parsed.Port(), defaultPort)
			s.routed = appendNew(s.routed, port(number))
			parsed.Host = net.JoinHostPort(t.objectName("Service", s.object, s)+"."+t.options.Namespace+".svc", number)
		}
	}
	return parsed.String()
}
