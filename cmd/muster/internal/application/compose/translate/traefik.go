package translate

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/traefik"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/publicname"
)

func isTraefikLabel(key string) bool { return traefik.IsLabel(key) }

func (t *translator) traefikReader() *traefik.Reader {
	config := traefik.Config{
		Configs:   t.project.Configs,
		HasIssuer: extension(t.project.Extensions, "issuer") != "",
		Skip:      t.options.Skip,
		Check:     t.project.Check,
		Warn:      t.warn,
		Reject:    t.reject,

		Root:           t.options.Stack.Root,
		Directory:      t.project.WorkingDir,
		LacksVariables: len(t.project.Unset) > 0,
		Commit:         t.options.Stack.Commit,
		OnSecrets:      t.options.Stack.OnSecrets,
		Inherited:      t.options.Protections,
	}
	for _, s := range t.all {
		config.Services = append(config.Services, t.traefikService(s))
	}
	return traefik.NewReader(config)
}

func (t *translator) traefikService(s *service) traefik.Service {
	described := traefik.Service{ServiceConfig: &s.ServiceConfig, At: s.at}
	_, described.IsEnabled = t.project.Services[s.Name]
	described.IsProxy = described.IsEnabled && program(s.Image) == "traefik"
	described.HasDomain = slices.ContainsFunc(t.options.Domains, func(domain string) bool {
		return strings.HasPrefix(domain, s.Name+":") || strings.HasPrefix(domain, s.Name+"=")
	})
	described.IsShared = t.isOnSharedNetwork(s)
	described.DefaultPort = t.volumesOfImage(s).Port
	if ports := tcpPorts(s); len(ports) > 0 {
		described.DefaultPort = slices.Min(ports)
	}
	return described
}

func (t *translator) traefikRoutes(reader *traefik.Reader) (routes []*route) {
	for _, s := range t.active {
		for _, router := range reader.Routers(t.traefikService(s)) {
			r := &route{Router: router, service: s}
			if r.Port == 0 {
				t.awaitPort(r)
			}
			routes = append(routes, r)
		}
	}
	return routes
}

// awaitPort handles a router whose port only the image can tell.
func (t *translator) awaitPort(r *route) {
	const problem = "the router %s has no port; add the container's port to expose"
	r.Port = 80
	if t.options.ReadsImages {
		t.plan.WithoutPort[r.service.Name] = t.project.Describe(r.At, fmt.Sprintf(problem, r.Name))
	} else {
		t.reject(r.At, problem, r.Name)
	}
}

// warnOfPlainHTTP is for a route to which an unknown entry point may have given HTTPS.
func (t *translator) warnOfPlainHTTP(r *route) {
	needsHTTPS := func(m traefik.Match) bool { return m.Host == "" || !publicname.IsPrivate(m.Host) }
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
		annotations[ingressconfig.AuthRedirectsKey] = "true"
	}
	if len(r.RateLimits) > 0 {
		annotations[ingressconfig.RateLimitsKey] = annotationJSON(r.RateLimits)
	}
	if r.Compress {
		annotations[ingressconfig.CompressionKey] = "true"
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
