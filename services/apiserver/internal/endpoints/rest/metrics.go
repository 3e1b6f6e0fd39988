package rest

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/requestmetrics"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// recordMetrics records a finished request. As in Kubernetes, a request that got no seat counts only as
// terminated.
func (h *Handler) recordMetrics(w *responseWriter, r *http.Request, begin time.Time) {
	if h.requests == nil {
		return
	}
	l := w.labels
	if w.rejected {
		if to, ok := parseRoute(r.URL.Path); ok {
			if t, ok := h.target(to); ok {
				l = labelsOf(r, t)
			}
		}
	}
	if l.Verb == "" { // a non-resource path or an unknown resource
		l.Verb = "other"
		if verbs[method{r.Method, r.Method == http.MethodPost}] != "" {
			l.Verb = r.Method
		}
	}
	code := cmp.Or(w.code, http.StatusOK)
	if w.rejected || w.timedOut {
		h.requests.Terminated(l, code)
	}
	if !w.rejected {
		h.requests.Observe(l, code, time.Since(begin))
	}
}

// labelsOf returns a request's metric labels, with Kubernetes' values.
func labelsOf(r *http.Request, t objects.Target) requestmetrics.Labels {
	out := requestmetrics.Labels{Verb: r.Method, Group: t.Kind.GVK.Group, Version: t.Kind.GVK.Version, Resource: t.Kind.Resource, Subresource: t.Subresource, Scope: "cluster"}
	switch {
	case t.Name != "" || r.Method == http.MethodPost:
		out.Scope = "resource"
	case t.Namespace != "":
		out.Scope = "namespace"
	}
	switch {
	case streamFuncs[t.Subresource] != nil:
		out.Verb = "CONNECT"
	case t.Name == "" && isWatch(r):
		out.Verb = "WATCH"
	case t.Name == "" && r.Method == http.MethodGet:
		out.Verb = "LIST"
	case r.Method == http.MethodPatch && strings.HasPrefix(r.Header.Get("Content-Type"), string(types.ApplyYAMLPatchType)):
		out.Verb = "APPLY"
	}
	if strings.Contains(r.URL.RawQuery, "dryRun=") {
		out.DryRun = "All"
	}
	return out
}
