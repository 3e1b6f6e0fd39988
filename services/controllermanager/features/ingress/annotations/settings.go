package annotations

import (
	"cmp"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"time"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// Settings are the parsed annotations of one Ingress.
type Settings struct {
	// Route and Backend are the templates for the Ingress's routes and backends.
	Route   ingressconfig.Route
	Backend ingressconfig.Backend
	// Closed makes the Ingress's routes return 503. HostClosed does the same for all routes of its hosts.
	Closed, HostClosed bool

	// Regex treats the paths as regular expressions.
	Regex bool
	// Target is the value of rewrite-target. Location turns the rewrite into a redirect.
	Target   string
	Location *ingressconfig.Redirect
	// ForwardedPrefix is the X-Forwarded-Prefix header of rewritten requests.
	ForwardedPrefix string
	// AppRoot is where a request for / is sent.
	AppRoot string

	// RedirectToTLS redirects to HTTPS on hosts that have TLS, and ForceTLS on all hosts.
	RedirectToTLS, ForceTLS bool
	Passthrough             bool
	// ClientCertificate applies to all routes of the Ingress's hosts.
	ClientCertificate *ingressconfig.ClientCertificate

	Aliases []string
	// WWW redirects www.HOST to HOST, or the reverse.
	WWW bool
	// SharedWith are the namespaces of ShareHosts.
	SharedWith []string

	// SameScheme uses BackendTLS for the clients that use TLS.
	SameScheme bool
	BackendTLS ingressconfig.ClientTLS
	// ClusterIP sends requests to the Service's address, not to its endpoints.
	ClusterIP bool
	// FallbackService is the name in default-backend, and Fallback its configuration.
	FallbackService string
	Fallback        ingressconfig.Fallback
	// Canary is nil unless the Ingress is a canary.
	Canary *Canary

	Findings []Finding

	parts
	namespace string
	given     map[string]string
	objects   Objects
	// suspects counts the unknown annotations under a prefix like ingress-nginx's or Muster's.
	suspects int
}

// Canary says which requests for the paths of another Ingress go to this one's backends.
type Canary struct {
	Header, HeaderValue, HeaderPattern string
	Cookie                             string
	Weight, Total                      int
}

// parts are the settings that several annotations contribute to. finish combines them.
type parts struct {
	access   ingressconfig.Access
	limits   limits
	basic    basic
	external external
	client   ingressconfig.ClientCertificate
	canary   Canary
	cors     ingressconfig.CORS
	cookie   ingressconfig.Cookie
	retry    ingressconfig.Retry
	mirror   ingressconfig.Backend

	redirectFrom, redirectTo                       *ingressconfig.Template
	permanent, temporal                            ingressconfig.Redirect
	isCanary, hasCORS, sticky, secure, ignoreCerts bool
	verifyBackend, retries, neverRetry             bool
}

func newSettings(ing *networkingv1.Ingress, objects Objects, nginx bool) *Settings {
	s := &Settings{RedirectToTLS: true, namespace: ing.Namespace, given: ing.Annotations, objects: objects}
	s.Route.Source = ingressconfig.Source{Kind: "Ingress", Namespace: ing.Namespace, Name: ing.Name}
	s.Backend.Weight = 1
	s.parts = parts{
		limits: limits{multiplier: 5}, canary: Canary{Total: 100}, cookie: ingressconfig.Cookie{Name: "INGRESSCOOKIE"}, retry: ingressconfig.Retry{Attempts: 2},
		permanent: ingressconfig.Redirect{Status: http.StatusMovedPermanently}, temporal: ingressconfig.Redirect{Status: http.StatusFound},
		cors: ingressconfig.CORS{
			Origins: []string{"*"}, Methods: list("GET, PUT, POST, DELETE, PATCH, OPTIONS"), Credentials: true, MaxAge: 20 * 24 * time.Hour,
			Headers: list("DNT, Keep-Alive, User-Agent, X-Requested-With, If-Modified-Since, Cache-Control, Content-Type, Range, Authorization"),
		},
	}
	if nginx {
		s.Route.MaxBody, s.retries, s.Route.Nginx, s.Route.BufferBody = 1<<20, true, true, true
		s.Route.Timeouts = ingressconfig.Timeouts{Read: time.Minute, Write: time.Minute}
	}
	return s
}

func (s *Settings) has(name string) bool {
	_, ok := s.given[Prefix+name]
	return ok
}

// when returns part if wanted is true, and otherwise nil.
func when[T any](wanted bool, part *T) *T {
	if !wanted {
		return nil
	}
	return part
}

// finish builds the route and the backend from the individual annotations.
func (s *Settings) finish() {
	s.access.Limits, s.access.Basic, s.access.External = s.limits.finish(), s.finishBasic(), s.finishExternal()
	s.Route.Access = when(!reflect.ValueOf(s.access).IsZero(), &s.access)
	s.ClientCertificate = s.finishClientCertificate()
	// ingress-nginx responds with the origin *, for which browsers send no credentials. This proxy would echo
	// the origin, and expose users' sessions to every website.
	s.cors.Credentials = s.cors.Credentials && !slices.Contains(s.cors.Origins, "*")
	s.Route.Relocation.Redirect = s.finishRedirect()
	s.ForceTLS = ForcesTLS(s.given)
	s.Route.CORS = when(s.hasCORS, &s.cors)
	s.Route.Balance.Sticky = when(s.sticky, &s.cookie)
	s.Route.Retry = when(s.retries && !s.neverRetry, &s.retry)
	s.Route.Filters.Redirect = cmp.Or(when(s.temporal.Location != nil, &s.temporal), when(s.permanent.Location != nil, &s.permanent))
	if s.mirror.Address != "" {
		s.Route.Filters.Mirrors = []ingressconfig.Mirror{{Backend: s.mirror, Numerator: 1, Denominator: 1}}
	}
	s.BackendTLS.Unverified = !s.verifyBackend
	s.Backend.TLS = when(s.secure, &s.BackendTLS)
	s.Canary = when(s.isCanary, &s.canary)
	s.canary.Weight = min(s.canary.Weight, s.canary.Total)
	if s.Passthrough && (s.Route.Access != nil || s.ClientCertificate != nil) {
		s.warn("InvalidAnnotation", true, errors.New("ssl-passthrough bypasses allow lists, rate limits and authentication: remove ssl-passthrough or those annotations"))
	}
}
