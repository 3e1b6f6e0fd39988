package route

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// validFilters prevents user input from injecting other parts of an HTTP message.
func validFilters(f *ingressconfig.Filters) (errs error) {
	for _, h := range slices.Concat(f.RequestHeaders.Set, f.RequestHeaders.Add, f.ResponseHeaders.Set, f.ResponseHeaders.Add) {
		if !httpguts.ValidHeaderFieldName(h.Name) || !httpguts.ValidHeaderFieldValue(h.Value) {
			errs = errors.Join(errs, fmt.Errorf("header %q has an invalid character in its name or value", h.Name))
		}
	}
	redirect := cmp.Or(f.Redirect, &ingressconfig.Redirect{Status: http.StatusFound})
	for _, host := range []string{f.Host, redirect.Host} {
		if _, ok := hostName(host); !ok {
			errs = errors.Join(errs, fmt.Errorf("%q is not a valid host", host))
		}
	}
	if _, known := schemePorts[redirect.Scheme]; redirect.Status/100 != 3 || (redirect.Scheme != "" && !known) {
		errs = errors.Join(errs, errors.New("a redirect needs a 3xx status and the scheme http or https"))
	}
	for _, p := range []*ingressconfig.PathRewrite{f.Path, redirect.Path} {
		if p != nil && !slices.Contains([]ingressconfig.RewriteKind{ingressconfig.WholePath, ingressconfig.MatchedPrefix, ingressconfig.Captures}, p.Kind) {
			errs = errors.Join(errs, fmt.Errorf("unknown rewrite kind %q", p.Kind))
		}
	}
	return errs
}

func changeHeaders(h http.Header, c *ingressconfig.HeaderChanges) {
	for _, field := range c.Set {
		if name := http.CanonicalHeaderKey(field.Name); !upstream.Framing(name) {
			h[name] = []string{field.Value}
		}
	}
	for _, field := range c.Add {
		if name := http.CanonicalHeaderKey(field.Name); !upstream.Framing(name) {
			h[name] = append(slices.Clip(h[name]), field.Value)
		}
	}
	for _, name := range c.Remove {
		if name := http.CanonicalHeaderKey(name); !upstream.Framing(name) {
			// Set nil instead of deleting the key, or net/http would add a Date or a Content-Type.
			h[name] = nil
		}
	}
}

// filter modifies a request for its backend. It returns false if it has responded.
func (r *Route) filter(x *Exchange, f *ingressconfig.Filters) bool {
	if c := &f.RequestHeaders; len(c.Set)+len(c.Add)+len(c.Remove) > 0 {
		dropUnderscoreVariants(x.fields(), c)
		changeHeaders(x.fields(), c)
	}
	if f.Redirect != nil {
		r.redirect(x, f.Redirect)
		return false
	}
	for _, field := range f.RequestHeaders.Set {
		if _, ok := hostName(field.Value); ok && strings.EqualFold(field.Name, "Host") {
			x.out.Host = field.Value
		}
	}
	x.out.Host = cmp.Or(f.Host, x.out.Host)
	return f.Path == nil || r.rewrite(x, f.Path)
}

// rewrite derives the backend's path and query from the client's. It returns false if it has responded.
func (r *Route) rewrite(x *Exchange, p *ingressconfig.PathRewrite) bool {
	path, query := p.Value, ""
	switch p.Kind {
	case ingressconfig.MatchedPrefix:
		path = strings.TrimRight(p.Value, "/") + afterSegments(x.target.wire, strings.Count(r.match.path.value, "/"))
	case ingressconfig.Captures:
		var groups []string
		if regex := r.match.path.regex; regex != nil {
			groups = regex.FindStringSubmatch(x.target.text)
		}
		path, query, _ = strings.Cut(p.Value, "?")
		path, query = expand(path, groups, toWire), expand(toQuery(query, "&=;+"), groups, func(s string) string { return toQuery(s, "") })
	}
	path = toWire("/" + strings.TrimPrefix(path, "/"))
	// A rewrite of /files(.*) to /public/$1 must not let /files../secret escape from /public.
	t, ok := parseTarget(path)
	if !ok || hasDots(path) {
		x.Reject(http.StatusBadRequest)
		return false
	}
	x.out.Path, x.out.Query = t.wire, x.request.URL.RawQuery
	if query != "" {
		x.out.Query = strings.TrimSuffix(query+"&"+x.out.Query, "&")
	}
	return true
}

// toQuery escapes the characters that are special in a query, except for the separators in meant.
func toQuery(s, meant string) string {
	return respell(s, unreserved, func(c byte) bool {
		return (bare(c) && strings.IndexByte("&=;+", c) < 0) || strings.IndexByte(meant, c) >= 0
	}, false)
}

func afterSegments(path string, n int) string {
	for ; n > 0 && path != ""; n-- {
		next := strings.IndexByte(path[1:], '/')
		if next < 0 {
			return ""
		}
		path = path[1+next:]
	}
	return path
}

// expand replaces $1 to $9 with the groups.
func expand(template string, groups []string, escape func(string) string) string {
	var out strings.Builder
	for i := 0; i < len(template); i++ {
		if template[i] != '$' || i+1 == len(template) || template[i+1] < '1' || template[i+1] > '9' {
			out.WriteByte(template[i])
			continue
		}
		i++
		if n := int(template[i] - '0'); n < len(groups) {
			out.WriteString(escape(groups[n]))
		}
	}
	return out.String()
}

var schemePorts = map[string]uint16{"http": 80, "https": 443}

func (r *Route) redirect(x *Exchange, to *ingressconfig.Redirect) {
	if to.Location != nil {
		x.Header().Set("Location", to.Location.Expand(x.fullRequest()))
		x.WriteHeader(to.Status)
		return
	}
	if to.Path != nil && !r.rewrite(x, to.Path) {
		return
	}
	location := url.URL{Scheme: cmp.Or(to.Scheme, x.client.scheme), Host: cmp.Or(to.Host, x.Host)}
	if location.Host == "" {
		x.Reject(http.StatusBadRequest)
		return
	}
	if port := cmp.Or(to.Port, schemePorts[to.Scheme], x.client.port); port != schemePorts[location.Scheme] {
		location.Host += ":" + strconv.Itoa(int(port))
	}
	text := location.String() + x.out.Path
	if x.out.Query != "" {
		text += "?" + x.out.Query
	}
	x.Header().Set("Location", text)
	x.WriteHeader(to.Status)
}
