package rest

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/fairness/seats"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// flowRequest presents a request to FlowSchema matching.
type flowRequest http.Request

// Path implements fairness.Attributes.
func (a *flowRequest) Path() string { return a.URL.Path }

// Request implements fairness.Attributes.
func (a *flowRequest) Request() auth.Request {
	r := (*http.Request)(a)
	to, ok := parseRoute(r.URL.Path)
	if !ok || to.resource == "" {
		return pathRequest(r)
	}
	out := requestOf(r, to)
	if to.watch && (out.Verb == "list" || out.Verb == "get") {
		out.Verb = "watch"
	}
	if to.resource == "namespaces" && to.namespace == "" {
		out.Namespace = to.name // A namespace is in itself.
	}
	return out
}

// seat acquires seats in the request's priority level, waiting for up to a quarter of the request's timeout.
// The request holds them until it completes, or until the client is too slow to read the response.
func (h *Handler) seat(w *responseWriter, r *http.Request) error {
	ctx := r.Context()
	if timeout, err := timeoutOf(r); err == nil && timeout < requestTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout/4, seats.ErrBusy)
		defer cancel()
	}
	place := h.gate.Classify(ctx, (*flowRequest)(r))
	place.SetHeaders(w.Header())
	s, err := place.Acquire(ctx, h.width(r))
	if err == nil {
		w.setSeat(r.Context(), s)
	}
	return err
}

// width returns how many seats a request takes, which is more than one if it scans many objects.
func (h *Handler) width(r *http.Request) int {
	if r.Method != http.MethodGet && r.Method != http.MethodDelete {
		return 1
	}
	route, ok := parseRoute(r.URL.Path)
	if !ok || (route.name != "" && !route.watch) || route.resource == "" {
		return 1
	}
	one := route.name != ""
	route.name = ""
	t, ok := h.target(route)
	if !ok || ((route.watch || isWatch(r)) && !startsWithState(r)) {
		return 1
	}
	if one {
		return 1
	}
	return fairness.ListWidth(h.listed(r, t))
}

// startsWithState reports whether a watch begins with all existing objects.
func startsWithState(r *http.Request) bool {
	q := r.URL.Query()
	from := q.Get("resourceVersion")
	if initial := boolean(q, "sendInitialEvents"); initial != nil {
		return *initial
	}
	return from == "" || from == "0"
}

// listed estimates how many objects a list scans.
func (h *Handler) listed(r *http.Request, t objects.Target) int {
	count := h.objects.Count(t)
	if r.URL.RawQuery == "" {
		return count
	}
	q := r.URL.Query()
	if strings.Contains(q.Get("fieldSelector"), "metadata.name=") {
		return 1
	}
	limit, err := strconv.Atoi(q.Get("limit"))
	if err != nil || limit <= 0 || q.Get("labelSelector") != "" || q.Get("fieldSelector") != "" {
		return count
	}
	return min(count, limit)
}
