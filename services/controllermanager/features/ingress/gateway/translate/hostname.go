package translate

import (
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// covers reports whether wide matches every name that narrow matches. "" matches all names.
func covers(wide, narrow string) bool {
	suffix, wildcard := strings.CutPrefix(wide, "*")
	return wide == "" || wide == narrow || (wildcard && strings.HasSuffix(narrow, suffix))
}

// intersect returns the pattern for the names that both patterns match.
func intersect(a, b string) (string, bool) {
	if covers(a, b) {
		return b, true
	}
	return a, covers(b, a)
}

// hosts returns the intersection of a route's hostnames with the listener's hostname.
func (l *listener) hosts(wanted []gatewayv1.Hostname) (out []string) {
	if len(wanted) == 0 {
		return []string{l.host}
	}
	for _, name := range wanted {
		if host, ok := intersect(l.host, string(name)); ok && !slices.Contains(out, host) {
			out = append(out, host)
		}
	}
	return out
}

// owns reports whether no other listener matches the host more specifically. Without this check, anyone who
// may attach routes to a wildcard listener could take a hostname from another listener.
func (l *listener) owns(host string) bool {
	return host == l.host || !slices.ContainsFunc(l.samePort(), func(o *listener) bool {
		return covers(o.host, host) && !covers(o.host, l.host)
	})
}
