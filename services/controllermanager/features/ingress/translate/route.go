package translate

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// challenges is the path of ACME HTTP-01 tokens, which cert-manager's Ingresses serve.
const challenges = "/.well-known/acme-challenge/"

// routes returns the routes of one port. hasTLS is set if the host's Ingresses request TLS.
func (h *host) routes(entries []*entry, secure, hasTLS bool) []ingressconfig.Route {
	out := h.slashRedirects(entries)
	upgrades := func(m *member) bool { return !secure && (m.ForceTLS || (hasTLS && m.RedirectToTLS)) }
	if i := slices.IndexFunc(h.members, func(m *member) bool { return m.AppRoot != "" && m.Canary == nil && m.redirectTo == "" && h.owns(m) }); i >= 0 && !upgrades(h.members[i]) {
		m := h.members[i]
		to := &ingressconfig.Template{Parts: []ingressconfig.Part{{Variable: "scheme"}, {Text: "://"}, {Variable: "http_host"}, {Text: m.AppRoot}}}
		out = append(out, redirect(m, ingressconfig.Text{Kind: ingressconfig.Exact, Value: "/"}, ingressconfig.Redirect{Status: http.StatusFound, Location: to}))
	}
	for _, e := range entries {
		if upgrades(e.member) && !strings.HasPrefix(e.path, challenges) {
			out = append(out, redirect(e.member, e.match, ingressconfig.Redirect{Status: http.StatusPermanentRedirect, Scheme: "https"}))
		} else {
			out = append(out, h.withCanary(e, h.route(e, secure), secure)...)
		}
	}
	if i := slices.IndexFunc(h.members, func(m *member) bool { return m.redirectTo != "" && h.owns(m) }); i >= 0 {
		m := h.members[i]
		out = append(out, redirect(m, ingressconfig.Text{}, ingressconfig.Redirect{Status: http.StatusPermanentRedirect, Host: m.redirectTo}))
	}
	return out
}

// slashRedirects send /app to the path /app/ of an Ingress of the class nginx, unless /app is a path
// itself. ingress-nginx has no such redirects on a host with regular expressions.
func (h *host) slashRedirects(entries []*entry) (out []ingressconfig.Route) {
	taken := map[string]bool{"": true}
	for _, e := range entries {
		taken[e.path] = true
	}
	for _, e := range entries {
		// A redirect to /app// would be normalized to /app/, and never end.
		if bare, ok := strings.CutSuffix(e.path, "/"); ok && !strings.HasSuffix(bare, "/") && e.Route.Nginx && !h.regex[e.Namespace] && !taken[bare] {
			taken[bare] = true
			to := ingressconfig.Redirect{Status: http.StatusMovedPermanently, Path: &ingressconfig.PathRewrite{Kind: ingressconfig.WholePath, Value: e.path}}
			out = append(out, redirect(e.member, ingressconfig.Text{Kind: ingressconfig.Exact, Value: bare}, to))
		}
	}
	return out
}

func redirect(m *member, path ingressconfig.Text, to ingressconfig.Redirect) ingressconfig.Route {
	return ingressconfig.Route{Source: m.Route.Source, Match: ingressconfig.Match{Path: path}, Filters: ingressconfig.Filters{Redirect: &to}, Nginx: m.Route.Nginx}
}

// route returns the route of an entry, without its canary.
func (h *host) route(e *entry, secure bool) ingressconfig.Route {
	if e.broken || h.closed(e.member) || !h.grantAnnotations(e.member) {
		return ingressconfig.Route{Source: e.Route.Source, Match: ingressconfig.Match{Path: e.match}, Status: http.StatusServiceUnavailable}
	}
	r := e.Route
	r.Match.Path = e.match
	r.Access = h.access(e.member)
	if r.Access != nil && strings.HasPrefix(e.path, challenges) {
		// An ACME server has no password or client certificate, and ingress-nginx requires none from it.
		r.Access = &ingressconfig.Access{Deny: r.Access.Deny, Allow: r.Access.Allow, Limits: r.Access.Limits}
	}
	if e.rewrites() {
		e.rewrite(&r.Filters)
	}
	if r.Balance.Sticky != nil {
		cookie := *r.Balance.Sticky
		if e.match.Kind != ingressconfig.Regex {
			cookie.Path = cmp.Or(cookie.Path, strings.ReplaceAll((&url.URL{Path: e.match.Value}).EscapedPath(), ";", "%3B"))
		}
		r.Balance.Sticky = &cookie
	}
	if r.Filters.Redirect == nil {
		r.Backends, r.Fallback = []ingressconfig.Backend{h.backend(e, e.Settings, secure)}, h.fallback(e)
	}
	return r
}

func (e *entry) rewrite(f *ingressconfig.Filters) {
	path := &ingressconfig.PathRewrite{Kind: ingressconfig.Captures, Value: e.Target}
	switch {
	case f.Redirect != nil:
	case e.Location != nil:
		to := *e.Location
		to.Path, f.Redirect = path, &to
	default:
		f.Path = path
		if e.ForwardedPrefix != "" {
			prefix := []ingressconfig.Header{{Name: "X-Forwarded-Prefix", Value: e.ForwardedPrefix}}
			f.RequestHeaders.Set = slices.Concat(prefix, f.RequestHeaders.Set)
		}
	}
}

// closed reports whether m's routes must fail closed, because an access restriction cannot be applied.
func (h *host) closed(m *member) bool {
	if m.Closed || m.reserved {
		return true
	}
	for _, cause := range h.overflowing {
		if cause.Namespace == m.Namespace && cause.Name != m.Name {
			h.reject(m, "HostClosed", "%s returns 503 because it would get requests that the Ingress %s should protect, but that Ingress has more than %d hosts: split it", h, cause.Name, maxHosts)
			return true
		}
	}
	if h.name == "" && m.AuthURLUsesHost() {
		h.reject(m, "InvalidAnnotation", "auth-url contains $host and a rule has no host, so a client could choose its own authentication server: set a host in auth-url or in the rule. Until then that rule answers 503")
		return true
	}
	for _, o := range h.guards {
		if o.HostClosed && h.decides(o, m) {
			h.warnClosed(m, o)
			return true
		}
	}
	return false
}

// warnClosed marks the warning as Missing if its only cause is a missing object, which `muster ingress check`
// does not require to be in the files.
func (h *host) warnClosed(m, cause *member) {
	report := h.rejectMissing
	for _, f := range cause.Findings {
		if !f.Note && !f.Missing {
			report = h.reject
		}
	}
	report(m, "HostClosed", "%s returns 503 because a host-wide annotation of the Ingress %s cannot be applied: see that Ingress's events", h, cause.key())
}

// access adds the host's client certificate check to m's own access rules.
func (h *host) access(m *member) *ingressconfig.Access {
	certificate := m.ClientCertificate
	if i := slices.IndexFunc(h.guards, func(o *member) bool { return o.ClientCertificate != nil && h.decides(o, m) }); i >= 0 && (certificate == nil || !h.owns(m)) {
		certificate = h.guards[i].ClientCertificate
	}
	if certificate == nil {
		return m.Route.Access
	}
	access := *cmp.Or(m.Route.Access, &ingressconfig.Access{})
	access.Certificate = certificate
	return &access
}
