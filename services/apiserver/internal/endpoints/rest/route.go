package rest

import (
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// route is what a path under /api or /apis names.
type route struct {
	gv        schema.GroupVersion
	resource  string // empty: the discovery document of gv
	namespace string
	name      string
	sub       string
	watch     bool // below /watch/, which is how old clients ask to watch
	// emptyNamespace is set below /namespaces//, which generated clients send for all namespaces.
	emptyNamespace bool
}

// parseRoute reads the path of an API group version and what is below it.
func parseRoute(path string) (route, bool) {
	parts := strings.Split(strings.TrimPrefix(strings.TrimRight(path, "/"), "/"), "/")
	var r route
	switch {
	case parts[0] == "api" && len(parts) >= 2:
		r.gv.Version, parts = parts[1], parts[2:]
	case parts[0] == "apis" && len(parts) >= 3 && parts[1] != "":
		r.gv.Group, r.gv.Version, parts = parts[1], parts[2], parts[3:]
	default:
		return r, false
	}
	if len(parts) > 1 && parts[0] == "watch" {
		r.watch, parts = true, parts[1:]
	}
	if len(parts) > 2 && parts[0] == "namespaces" && !isNamespaceSubresource(parts) {
		r.namespace, parts = parts[1], parts[2:]
		r.emptyNamespace = r.namespace == ""
	}
	if len(parts) > 2 && parts[2] == proxySubresource {
		parts = parts[:3] // The rest of the path belongs to the backend.
	}
	if len(parts) > 3 || r.gv.Version == "" || slices.Contains(parts, "") {
		return r, false
	}
	for i, into := range []*string{&r.resource, &r.name, &r.sub} {
		if i < len(parts) {
			*into = parts[i]
		}
	}
	return r, true
}

// asWatch converts a request for the old path of watches, /watch/, to the usual form.
func (r *route) asWatch(request *http.Request) (*http.Request, error) {
	if request.Method != http.MethodGet || r.sub != "" {
		return nil, notFound()
	}
	q := request.URL.Query()
	q.Set("watch", "true")
	if name := r.name; name != "" {
		r.name = ""
		if one := "metadata.name=" + name; q.Get("fieldSelector") == "" {
			q.Set("fieldSelector", one)
		} else if q.Get("fieldSelector") != one {
			return nil, apierrors.NewBadRequest("fieldSelector metadata.name doesn't match requested name")
		}
	}
	out := request.Clone(request.Context())
	out.URL.RawQuery = q.Encode()
	return out, nil
}

// isNamespaceSubresource distinguishes namespaces/x/status from namespaces/x/pods.
func isNamespaceSubresource(parts []string) bool {
	return len(parts) == 3 && (parts[2] == "status" || parts[2] == "finalize")
}

// checkEmptyNamespace rejects an empty namespace for namespaced objects, except in a list or a watch.
func (h *Handler) checkEmptyNamespace(r *http.Request, to route) error {
	if !to.emptyNamespace {
		return nil
	}
	k, ok := h.objects.Kinds().ByResource(to.gv.WithResource(to.resource))
	if !ok || !k.Namespaced || to.readsCollection(r) {
		return nil
	}
	if err := h.authorizeAbsent(r, to); err != nil {
		return err
	}
	return apierrors.NewBadRequest("Namespace parameter required.")
}

func (r *route) readsCollection(request *http.Request) bool {
	return request.Method == http.MethodGet && r.name == ""
}

// target finds the kind that the route names.
func (h *Handler) target(r route) (objects.Target, bool) {
	k, ok := h.objects.Kinds().ByResource(r.gv.WithResource(r.resource))
	if !ok || (r.namespace != "" && !k.Namespaced) {
		return objects.Target{}, false
	}
	if r.emptyNamespace && !k.Namespaced && k.DefinedBy == "" { // Kubernetes accepts the path for custom resources.
		return objects.Target{}, false
	}
	if k.Namespaced && r.namespace == "" && r.name != "" {
		return objects.Target{}, false
	}
	t := objects.Target{Kind: k, Namespace: r.namespace, Name: r.name, Subresource: r.sub}
	if r.sub != "" {
		if _, ok := k.Subresource(r.sub); !ok {
			return objects.Target{}, false
		}
	}
	return t, true
}

// verbFunc handles one verb on a target.
type verbFunc func(h *Handler, w http.ResponseWriter, r *http.Request, t objects.Target) error

// method is an HTTP method on an object or on a collection.
type method struct {
	name       string
	collection bool
}

// verbs are the API's verbs for the methods.
var verbs = map[method]string{
	{http.MethodGet, false}: "get", {http.MethodPut, false}: "update",
	{http.MethodPatch, false}: "patch", {http.MethodDelete, false}: "delete",
	{http.MethodGet, true}: "list", {http.MethodPost, true}: "create", {http.MethodDelete, true}: "deletecollection",
}

var verbFuncs = map[string]verbFunc{
	"get": (*Handler).get, "update": (*Handler).update, "patch": (*Handler).patch, "delete": (*Handler).delete,
	"list": (*Handler).list, "watch": (*Handler).watch, "create": (*Handler).create, "deletecollection": (*Handler).deleteCollection,
}

// streamFuncs serve the streaming subresources.
var streamFuncs = map[string]verbFunc{
	"log":            connecting((*connector).log),
	"exec":           connecting((*connector).exec),
	"attach":         connecting((*connector).exec),
	"portforward":    connecting((*connector).portForward),
	proxySubresource: connecting((*connector).proxy),
}

// connecting adapts a method of the connector to a verbFunc.
func connecting(serve func(*connector, http.ResponseWriter, *http.Request, objects.Target) error) verbFunc {
	return func(h *Handler, w http.ResponseWriter, r *http.Request, t objects.Target) error {
		return serve(h.connector, w, r, t)
	}
}

// subresourceVerbOf returns the verb of a method on a subresource.
func subresourceVerbOf(name string) string {
	return verbs[method{name, name == http.MethodPost}]
}

// verbOf returns the handler for a method, or nil if the method is not allowed.
func verbOf(r *http.Request, t objects.Target) verbFunc {
	if t.Subresource != "" {
		return subresourceVerb(r, t)
	}
	verb := verbs[method{r.Method, t.Name == ""}]
	if verb == "list" && isWatch(r) {
		verb = "watch"
	}
	if t.Kind.Namespaced && t.Namespace == "" && verb != "list" && verb != "watch" {
		return nil // Only list and watch work across namespaces.
	}
	if !slices.Contains(t.Kind.Verbs, verb) {
		return nil
	}
	return verbFuncs[verb]
}

func subresourceVerb(r *http.Request, t objects.Target) verbFunc {
	verb := subresourceVerbOf(r.Method)
	sub, _ := t.Kind.Subresource(t.Subresource)
	if _, ok := proxyVerbs[r.Method]; ok && t.Subresource == proxySubresource {
		return streamFuncs[proxySubresource]
	}
	if !hasVerb(sub, verb) {
		return nil
	}
	if stream, ok := streamFuncs[t.Subresource]; ok {
		return stream
	}
	return verbFuncs[verb]
}

func hasVerb(sub *registry.Subresource, verb string) bool {
	return slices.Contains(sub.Verbs, verb)
}

// isWatch reports whether a request for a list is a watch.
func isWatch(r *http.Request) bool {
	return strings.Contains(r.URL.RawQuery, "watch") && isSet(r.URL.Query(), "watch")
}

// IsWatch reports whether a request watches a collection.
func IsWatch(r *http.Request) bool {
	to, ok := parseRoute(r.URL.Path)
	return ok && r.Method == http.MethodGet && to.resource != "" && to.name == "" && isWatch(r)
}

// Subresource returns the subresource that a path names, or "".
func Subresource(path string) string { return parseRoutePrefix(path).sub }
