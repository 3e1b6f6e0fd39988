package translate

import (
	"slices"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/annotations"
)

// addCanary attaches a canary's entry to the main entry with the same path. Only a canary in the same
// namespace may take requests from an Ingress.
func (h *host) addCanary(e *entry, mains []*entry) {
	i := slices.IndexFunc(mains, func(main *entry) bool { return main.path == e.path && main.kind == e.kind })
	switch {
	case i < 0:
		h.rejectMissing(e.member, "InvalidCanary", "%s of %s gets no requests: a canary needs an Ingress with the same host, path and pathType", e, h)
	case mains[i].Namespace != e.Namespace:
		h.reject(e.member, "InvalidCanary", "%s of %s gets no requests: a canary must be in the namespace of its main Ingress, %s", e, h, mains[i].key())
	case mains[i].canary != nil:
		h.reject(e.member, "InvalidCanary", "%s of %s gets no requests because it already has the canary %s", e, h, mains[i].canary.Name)
	case e.reserved: // This is reported elsewhere.
	case e.Closed:
		h.reject(e.member, "InvalidCanary", "%s of %s gets no requests while this canary has an invalid or unsupported annotation", e, h)
	case e.Route.Access != nil && mains[i].Route.Access == nil:
		h.reject(e.member, "InvalidCanary", "%s of %s gets no requests because a canary uses the access rules of its main Ingress: move allow lists, rate limits and authentication to %s", e, h, mains[i].Name)
	default:
		mains[i].canary = e
	}
}

// withCanary returns the routes that replace r: by header, by cookie, then by weight. Everything except the
// backend comes from the main Ingress.
func (h *host) withCanary(e *entry, r ingressconfig.Route, secure bool) []ingressconfig.Route {
	if e.canary == nil || len(r.Backends) == 0 {
		return []ingressconfig.Route{r}
	}
	c, main, canary := e.canary.Canary, r.Backends[0], h.backend(e.canary, e.Settings, secure)
	if canary.Status != 0 {
		return []ingressconfig.Route{r}
	}
	canary.Yields = true
	split := func(share, total int) []ingressconfig.Backend {
		if share == 0 {
			return r.Backends // so that no cookie pins a client to a disabled canary
		}
		main.Weight, canary.Weight = total-share, share
		return []ingressconfig.Backend{main, canary}
	}
	var out []ingressconfig.Route
	for _, choice := range choices(c) {
		chosen := r
		chosen.Match.Headers, chosen.Match.Cookies = choice.Headers, choice.Cookies
		if choice.canary {
			chosen.Backends = split(1, 1)
		}
		out = append(out, chosen)
	}
	r.Backends = split(c.Weight, c.Total)
	return append(out, r)
}

// choice matches the requests that explicitly select or bypass the canary.
type choice struct {
	ingressconfig.Match
	canary bool
}

func choices(c *annotations.Canary) []choice {
	var out []choice
	header := func(kind ingressconfig.TextKind, value string, canary bool) {
		out = append(out, choice{ingressconfig.Match{Headers: []ingressconfig.Pair{{Name: c.Header, Value: ingressconfig.Text{Kind: kind, Value: value}}}}, canary})
	}
	cookie := func(value string, canary bool) {
		out = append(out, choice{ingressconfig.Match{Cookies: []ingressconfig.Pair{{Name: c.Cookie, Value: ingressconfig.Text{Kind: ingressconfig.Exact, Value: value}}}}, canary})
	}
	switch {
	case c.Header == "":
	case c.HeaderValue != "":
		header(ingressconfig.Exact, c.HeaderValue, true)
	case c.HeaderPattern != "":
		header(ingressconfig.Regex, c.HeaderPattern, true)
	default:
		header(ingressconfig.Exact, "always", true)
		header(ingressconfig.Exact, "never", false)
	}
	if c.Cookie != "" {
		cookie("always", true)
		cookie("never", false)
	}
	return out
}
