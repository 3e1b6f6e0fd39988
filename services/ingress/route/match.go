package route

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// pattern is a compiled ingressconfig.Text. The zero value matches everything.
type pattern struct {
	kind  ingressconfig.TextKind
	value string
	regex *regexp.Regexp
}

// newPattern returns a match-all pattern on error, so that a broken route does not fall through to another.
func newPattern(t ingressconfig.Text) (pattern, error) {
	switch t.Kind {
	case "", ingressconfig.Exact, ingressconfig.Begins:
		return pattern{kind: t.Kind, value: t.Value}, nil
	case ingressconfig.Prefix:
		return pattern{kind: t.Kind, value: strings.TrimRight(t.Value, "/")}, nil
	case ingressconfig.Regex:
		regex, err := bounded.Regexp(t.Value, bounded.MaxInstructions)
		if err != nil {
			return pattern{}, err
		}
		return pattern{kind: t.Kind, regex: regex}, nil
	}
	return pattern{}, fmt.Errorf("unknown match kind %q", t.Kind)
}

func (p *pattern) matches(s string) bool {
	switch p.kind {
	case ingressconfig.Exact:
		return s == p.value
	case ingressconfig.Begins:
		return strings.HasPrefix(s, p.value)
	case ingressconfig.Prefix:
		return strings.HasPrefix(s, p.value) && (len(s) == len(p.value) || s[len(p.value)] == '/')
	case ingressconfig.Regex:
		return p.regex.MatchString(s)
	}
	return true
}

// condition matches a header, a query parameter or a cookie.
type condition struct {
	pattern
	name string
	read func(r *http.Request, name string) (string, bool)
}

// headerValue joins a repeated header into one list (RFC 9110, section 5.3).
func headerValue(r *http.Request, name string) (string, bool) {
	name = http.CanonicalHeaderKey(name)
	if name == "Host" {
		return r.Host, true
	}
	values := r.Header[name]
	return strings.Join(values, ","), len(values) > 0
}

func queryValue(r *http.Request, name string) (string, bool) {
	query := r.URL.Query()
	return query.Get(name), query.Has(name)
}

func cookieValue(r *http.Request, name string) (string, bool) {
	cookie, err := r.Cookie(name)
	if err != nil {
		return "", false
	}
	return cookie.Value, true
}

// match is a compiled ingressconfig.Match.
type match struct {
	// path matches a target's text, and loose its loose reading.
	path, loose pattern
	method      string
	conditions  []condition
}

func newMatch(spec *ingressconfig.Match) (match, error) {
	path, errs := newPattern(spec.Path)
	path.value = toText(path.value)
	m := match{path: path, loose: path, method: spec.Method}
	m.loose.value = toLoose(path.value)
	add := func(pairs []ingressconfig.Pair, read func(*http.Request, string) (string, bool)) {
		for _, pair := range pairs {
			p, err := newPattern(pair.Value)
			m.conditions, errs = append(m.conditions, condition{p, pair.Name, read}), errors.Join(errs, err)
		}
	}
	add(spec.Headers, headerValue)
	add(spec.Query, queryValue)
	add(spec.Cookies, cookieValue)
	return m, errs
}

func (m *match) matches(x *Exchange, path string, loosely bool) bool {
	if (loosely && !m.loose.matches(path)) || (!loosely && !m.path.matches(path)) {
		return false
	}
	if m.method != "" && m.method != x.request.Method {
		return false
	}
	for i := range m.conditions {
		c := &m.conditions[i]
		if value, ok := c.read(x.fullRequest(), c.name); !ok || !c.matches(value) {
			return false
		}
	}
	return true
}

// List holds routes in matching order.
type List []*Route

// Find returns the first matching route in the lists, or nil, and the index of its list. plain is false if a
// backend could interpret the path as belonging to another route. Find also decides whether the route may
// forward the path as the client sent it.
func Find(x *Exchange, lists []List) (r *Route, list int, plain bool) {
	first := func(path string, loosely bool) (*Route, int) {
		for i, routes := range lists {
			for _, r := range routes {
				if r.match.matches(x, path, loosely) {
					return r, i
				}
			}
		}
		return nil, -1
	}
	r, list = first(x.target.text, false)
	// An external authentication server has rules for paths too, which the proxy cannot check.
	x.verbatim = r != nil && r.spec.Nginx && x.sent != x.target.wire && (r.spec.Access == nil || r.spec.Access.External == nil) &&
		unambiguous(x.sent, func(reading string) bool {
			other, _ := first(reading, false)
			return other == r
		})
	if r == nil || x.target.loose == x.target.text {
		return r, list, true
	}
	other, _ := first(x.target.loose, true)
	return r, list, other == r || other == nil
}
