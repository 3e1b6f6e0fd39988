package route

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != ""
}

// originFits matches an origin against a pattern whose * stands only for host labels.
func originFits(pattern, origin string) bool {
	if pattern == "*" {
		return true
	}
	pattern, origin = plainOrigin(pattern), plainOrigin(origin)
	before, after, wild := strings.Cut(pattern, "*")
	if !wild {
		return pattern == origin
	}
	rest, begins := strings.CutPrefix(origin, before)
	labels, ends := strings.CutSuffix(rest, after)
	return begins && ends && isName(labels)
}

// plainOrigin normalizes an origin as browsers do.
func plainOrigin(origin string) string {
	origin = strings.ToLower(origin)
	scheme, _, _ := strings.Cut(origin, ":")
	return strings.TrimSuffix(origin, ":"+strconv.Itoa(int(schemePorts[scheme])))
}

// addCORS applies the route's policy, which overrides the backend's CORS headers.
func addCORS(h http.Header, c *ingressconfig.CORS, origin string, r *http.Request) {
	h.Del("Access-Control-Allow-Origin")
	h.Del("Access-Control-Allow-Credentials")
	h["Vary"] = append(slices.Clip(h["Vary"]), "Origin")
	if origin == "" || !slices.ContainsFunc(c.Origins, func(pattern string) bool { return originFits(pattern, origin) }) {
		return
	}
	// With credentials, browsers treat * as a literal name, so the requested names are echoed.
	set := func(name string, allowed []string, asked ...string) {
		if slices.Contains(allowed, "*") {
			allowed = []string{"*"}
			if len(asked) > 0 {
				allowed = asked
			}
		}
		if len(allowed) > 0 {
			h.Set(name, strings.Join(allowed, ", "))
		}
	}
	if c.Credentials {
		h.Set("Access-Control-Allow-Credentials", "true")
	} else if slices.Contains(c.Origins, "*") {
		origin = "*"
	}
	h.Set("Access-Control-Allow-Origin", origin)
	if c.Credentials && slices.Contains(c.Expose, "*") {
		set("Access-Control-Expose-Headers", c.Expose, slices.Sorted(maps.Keys(h))...)
	} else {
		set("Access-Control-Expose-Headers", c.Expose)
	}
	if isPreflight(r) {
		set("Access-Control-Allow-Methods", c.Methods, r.Header["Access-Control-Request-Method"]...)
		set("Access-Control-Allow-Headers", c.Headers, r.Header["Access-Control-Request-Headers"]...)
		if c.MaxAge > 0 {
			h.Set("Access-Control-Max-Age", strconv.Itoa(int(c.MaxAge.Seconds())))
		}
	}
}
