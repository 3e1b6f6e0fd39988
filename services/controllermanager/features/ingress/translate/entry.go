package translate

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// entry is a path of a host, and the Ingress that serves it.
type entry struct {
	*member
	// path is as it was written; it is empty for a default backend.
	path    string
	kind    networkingv1.PathType
	match   ingressconfig.Text
	backend *networkingv1.IngressBackend
	// broken is set if the path is an invalid regular expression. match is then its literal prefix.
	broken bool
	canary *entry
}

// entries returns the host's paths in matching order: exact paths, then the longest first, then a default
// backend. The oldest of two identical paths wins.
func (h *host) entries() []*entry {
	for _, m := range h.members {
		h.regex[m.Namespace] = h.regex[m.Namespace] || (m.Canary == nil && (m.Regex || m.Target != ""))
	}
	var out []*entry
	taken := map[ingressconfig.Text]*entry{}
	for _, e := range h.written(false) {
		first, conflict := taken[e.identity()]
		if !conflict {
			taken[e.identity()] = e
			out = append(out, e)
		} else if first.key() != e.key() || (first.member == e.member && first.backend.String() != e.backend.String()) {
			// Two Ingresses of one name are manifests for different clusters.
			h.reject(e.member, "PathTaken", "%s of %s is served by the older Ingress %s: remove the path from one of the Ingresses", e, h, first.key())
		}
	}
	for _, e := range h.written(true) {
		h.addCanary(e, out)
	}
	slices.SortStableFunc(out, func(a, b *entry) int { return cmp.Compare(b.rank(), a.rank()) })
	return out
}

// written returns the entries of either the canaries or the other Ingresses.
func (h *host) written(canaries bool) []*entry {
	var out []*entry
	for _, m := range h.members {
		if (m.Canary != nil) != canaries || m.redirectTo != "" {
			continue
		}
		for i := range m.paths {
			p := &m.paths[i]
			e := &entry{member: m, path: cmp.Or(p.Path, "/"), kind: ptr.Deref(p.PathType, networkingv1.PathTypeImplementationSpecific), backend: &p.Backend}
			h.setMatch(e)
			out = append(out, e)
		}
		if m.Spec.DefaultBackend != nil {
			out = append(out, &entry{member: m, backend: m.Spec.DefaultBackend})
		}
	}
	return out
}

// rewrites reports whether rewrite-target applies. As in ingress-nginx, it does not if it equals the path.
func (e *entry) rewrites() bool {
	return e.path != "" && e.Target != "" && (e.Target != e.path || e.Location != nil)
}

const metacharacters = `\.+*?()|[]{}^$`

func (h *host) setMatch(e *entry) {
	// Matched literally, the path would match nothing, and leave what it protects to a shorter path.
	meant := strings.ContainsAny(e.path, "*([$|") && h.regex[e.Namespace]
	switch {
	case e.Regex || e.rewrites() || meant:
		h.setRegex(e)
		return
	case e.kind == networkingv1.PathTypeExact:
		e.match = ingressconfig.Text{Kind: ingressconfig.Exact, Value: e.path}
	case e.kind == networkingv1.PathTypePrefix:
		e.match = ingressconfig.Text{Kind: ingressconfig.Prefix, Value: cmp.Or(strings.TrimRight(e.path, "/"), "/")}
	default:
		e.match = ingressconfig.Text{Kind: ingressconfig.Begins, Value: e.path}
	}
	if e.Canary == nil && strings.ContainsAny(e.path, "*([") {
		h.warn(e.member, "InvalidPath", "%s is matched literally: use pathType Prefix to match everything under a path, or set the use-regex annotation", e)
	}
}

func (h *host) setRegex(e *entry) {
	e.match = ingressconfig.Text{Kind: ingressconfig.Regex, Value: "(?i)^(?:" + e.path + ")"}
	if e.kind == networkingv1.PathTypeExact {
		e.match.Value += "$"
	}
	err := ingressconfig.CheckRegex(e.path)
	if err == nil {
		err = bounded.CheckRegexp(e.match.Value, bounded.MaxInstructions)
	}
	if err == nil {
		return
	}
	// The path may protect part of what a shorter path serves, so it keeps its place.
	begin := e.path
	if i := strings.IndexAny(begin, metacharacters); i >= 0 {
		begin = begin[:i]
	}
	e.broken, e.match.Value = true, "(?i)^"+regexp.QuoteMeta(strings.ToValidUTF8(begin, ""))
	h.reject(e.member, "InvalidPath", "%s: %v. The syntax is RE2, which has no lookaround or backreferences. Until you fix the path, paths that begin with %s answer 503", e, err, begin)
}

// identity is the same for entries that match the same requests.
func (e *entry) identity() ingressconfig.Text {
	if e.path == "/" && e.kind != networkingv1.PathTypeExact {
		return ingressconfig.Text{Kind: ingressconfig.Prefix, Value: "/"}
	}
	return e.match
}

// rank is higher for what is tried earlier.
func (e *entry) rank() int {
	switch {
	case e.match.Kind == ingressconfig.Exact:
		return 1 << 30
	case e.match.Kind == ingressconfig.Prefix:
		return 3*len(e.match.Value) + 1
	case e.kind == networkingv1.PathTypeExact:
		return 3*len(e.path) + 2
	}
	return 3 * len(e.path)
}

// String names the entry in a sentence.
func (e *entry) String() string {
	if e.path == "" {
		return "the default backend"
	}
	return "the path " + e.path
}
