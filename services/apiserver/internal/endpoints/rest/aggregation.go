package rest

import (
	"context"
	"net/http"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/transport/stream"
	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
)

// aggregatedAPI returns the aggregated API that serves a path, or nil if this server does.
func (h *Handler) aggregatedAPI(at string) *aggregation.API {
	if !h.aggregation.Any() {
		return nil
	}
	below, document := strings.CutPrefix(at, "/openapi/v3")
	parts := strings.SplitN(strings.TrimPrefix(below, "/"), "/", 4)
	var gv schema.GroupVersion
	switch {
	case parts[0] == "api" && len(parts) >= 2:
		gv.Version = parts[1]
	case parts[0] == "apis" && len(parts) >= 3:
		gv.Group, gv.Version = parts[1], parts[2]
	default:
		return nil
	}
	api := h.aggregation.Find(gv)
	if api == nil || (document && !api.Documented()) {
		return nil
	}
	return api
}

// longRunningSubresources are the subresources whose requests have no timeout.
var longRunningSubresources = []string{"attach", "exec", "log", "portforward", proxySubresource}

// proxyAggregated proxies a request to an aggregated API server. The caller is authorized here, and again by
// that server.
func (h *Handler) proxyAggregated(w *responseWriter, r *http.Request, api *aggregation.API) error {
	if to, ok := parseRoute(r.URL.Path); ok && to.emptyNamespace && to.readsCollection(r) {
		r = r.Clone(r.Context())
		r.URL.Path = strings.Replace(r.URL.Path, "/namespaces//", "/", 1)
	}
	if at := r.URL.Path; path.Clean(at) != strings.TrimSuffix(at, "/") {
		return notFound() // The other server might resolve it to a path that was not authorized.
	}
	var to route
	if isResourcePath(r.URL.Path) {
		to = parseRoutePrefix(r.URL.Path)
		if err := h.authorize(r, requestOf(r, to)); err != nil {
			return err
		}
	}
	w.releaseSeat() // Other requests must not wait for that server.
	longRunning := to.watch || (to.name == "" && isWatch(r)) || slices.Contains(longRunningSubresources, to.sub) || stream.IsUpgrade(r)
	ctx := r.Context()
	if longRunning {
		w.setLongRunning()
	} else {
		timeout, err := timeoutOf(r)
		if err != nil {
			return err
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	r = r.WithContext(ctx)
	r.Body = watchedBody{r.Body, w, ctx}
	api.Proxy(proxyWriter{w}, r, longRunning, func(err error) { fail(h.logger, w, r, err) })
	return nil
}

// parseRoutePrefix parses the part of a path that matters to authorization. Anything below a subresource
// belongs to the aggregated server.
func parseRoutePrefix(at string) route {
	for {
		if to, ok := parseRoute(at); ok || !strings.Contains(at, "/") {
			return to
		}
		at = at[:strings.LastIndex(at, "/")]
	}
}
