// Package rest serves the Kubernetes REST API. It parses requests, calls the objects service, and writes
// responses in the negotiated format.
package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"runtime/debug"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/aggregation"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/requestmetrics"
	"github.com/musterhq/muster/services/apiserver/internal/fairness"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/podproxy"
)

const (
	bodyLimit      = 3 << 20 // bytes
	requestTimeout = 60 * time.Second
)

// Authenticator identifies a request's user, including impersonation. An error results in 401 unless it is an
// API status. A request without credentials is anonymous.
type Authenticator interface {
	Authenticate(r *http.Request) (access.User, error)
}

// Config is what New needs.
type Config struct {
	Objects       *objects.Service
	Authenticator Authenticator
	// Anonymous reports whether a health path is served without credentials; nil allows all.
	Anonymous func(path string) bool
	// While returns a request context that ends when the user's credentials are revoked, and a function to
	// call after the request; nil disables revocation.
	While  func(context.Context, access.User) (context.Context, func())
	Agents Agents
	// Gate assigns concurrency seats; nil creates one with the default limits.
	Gate *fairness.Gate
	// StallLimit is how long a client may stop reading its response, or sending its request, before it is
	// disconnected; 0 means 30 s.
	StallLimit time.Duration
	// Version is the build of Muster, Date its time in RFC 3339.
	Version, Commit, Date string
	// Extra holds handlers for other path prefixes, such as "/v2/". They find the user in the request's
	// context and do their own authorization.
	Extra map[string]http.Handler
	// Limited is like Extra, but its requests are subject to API Priority and Fairness, and are not long-running.
	Limited map[string]http.Handler
	// Warning returns a warning for every authenticated response, or "". It may be nil.
	Warning func() string
	// Audit records requests; nil records none.
	Audit *audit.Log
	// Documents are served at their paths to authorized callers.
	Documents map[string]http.Handler
	// Aggregation provides the aggregated APIs; nil means none.
	Aggregation *aggregation.Aggregator
	// Extension serves additional API groups; nil means none.
	Extension Extension
	// Requests records request metrics; nil records none.
	Requests *requestmetrics.Requests
	Logger   *slog.Logger
}

// Handler serves the REST API.
type Handler struct {
	objects *objects.Service
	authn   Authenticator
	gate    *fairness.Gate
	stall   time.Duration
	info    versionInfo
	extra   map[string]http.Handler
	logger  *slog.Logger

	limited     map[string]http.Handler
	documents   map[string]http.Handler
	aggregation *aggregation.Aggregator
	requests    *requestmetrics.Requests
	anonymous   func(path string) bool
	while       func(context.Context, access.User) (context.Context, func())

	warning   func() string
	extension Extension

	auditor   auditor
	discovery *discovery
	connector *connector
}

// New returns a Handler.
func New(cfg Config) (*Handler, error) {
	if cfg.Objects == nil || cfg.Authenticator == nil || cfg.Agents == nil || cfg.Logger == nil {
		return nil, errors.New("new REST handler: objects, authenticator, agents and logger are required")
	}
	if cfg.Gate == nil {
		cfg.Gate = fairness.New(fairness.DefaultLimits())
	}
	if cfg.Anonymous == nil {
		cfg.Anonymous = func(string) bool { return true }
	}
	if cfg.While == nil {
		cfg.While = func(ctx context.Context, _ access.User) (context.Context, func()) { return ctx, func() {} }
	}
	info := newVersionInfo(cfg)
	stall := cmp.Or(cfg.StallLimit, stallLimit)
	logger := cfg.Logger.With("component", "rest")
	return &Handler{
		objects: cfg.Objects, authn: cfg.Authenticator, anonymous: cfg.Anonymous, while: cfg.While, gate: cfg.Gate,
		stall: stall, info: info, requests: cfg.Requests, logger: logger,
		extra: cfg.Extra, limited: cfg.Limited, documents: cfg.Documents, aggregation: cfg.Aggregation, extension: cfg.Extension, warning: cfg.Warning,
		auditor:   auditor{log: cfg.Audit, kinds: cfg.Objects.Kinds},
		discovery: newDiscovery(cfg, info.GitVersion),
		connector: &connector{objects: cfg.Objects, agents: cfg.Agents, backends: podproxy.New(cfg.Objects, cfg.Agents), stall: stall, logger: logger},
	}, nil
}

// ServeHTTP serves one request, and recovers from panics.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	setAuditID(w, r)
	sent := newResponseWriter(w, h.stall, h.objects.Accounts())
	defer h.recordMetrics(sent, r, time.Now())
	defer sent.releaseSeat()
	defer sent.releaseCharges()
	defer func() {
		cause := recover()
		if cause == nil {
			return
		}
		if err, ok := cause.(error); ok && errors.Is(err, http.ErrAbortHandler) {
			h.auditor.complete(sent, r)
			panic(http.ErrAbortHandler) // A backend's response was interrupted, so this one is too.
		}
		if w := sent.record; w != nil {
			w.entry.Panicked(fmt.Sprint(cause))
		}
		h.logger.Error("panic while serving a request", "method", r.Method, "path", r.URL.Path, "panic", cause, "stack", string(debug.Stack()))
		if sent.started {
			panic(http.ErrAbortHandler) // The client must not mistake a partial response for a complete one.
		}
		fail(h.logger, sent, r, apierrors.NewInternalError(fmt.Errorf("panic while serving %s %s", r.Method, r.URL.Path)))
	}()
	if err := h.serve(sent, r); err != nil {
		fail(h.logger, sent, r, err)
	}
	h.auditor.complete(sent, r)
}

func (h *Handler) serve(w *responseWriter, r *http.Request) error {
	open := h.anonymous(r.URL.Path)
	if open && h.serveHealth(w, r) {
		return nil
	}
	user, err := h.authn.Authenticate(r)
	h.auditor.begin(w, r, user)
	if known := apierrors.APIStatus(nil); errors.As(err, &known) {
		return err // Impersonation was denied.
	}
	if err != nil {
		h.logger.Info("authentication failed", "path", r.URL.Path, "from", r.RemoteAddr, "cause", err)
		return apierrors.NewUnauthorized("Unauthorized")
	}
	if !open && h.serveHealth(w, r) {
		return nil
	}
	warnExpiring(w, r)
	h.warnOfServer(w, user)
	ctx, done := h.while(r.Context(), user)
	defer done()
	if r.Header.Get("Upgrade") != "" {
		w.ResponseWriter = auth.Revocable(ctx, w.ResponseWriter)
	}
	return h.serveCaller(w, r.WithContext(fairness.WithSeat(access.WithUser(ctx, user), w.releaseSeat)))
}

// serveCaller serves an authenticated request.
func (h *Handler) serveCaller(w *responseWriter, r *http.Request) error {
	for prefix, extra := range h.extra {
		if strings.HasPrefix(r.URL.Path+"/", prefix) { // /v2 is /v2/
			w.setLongRunning()
			r.Body = watchedBody{r.Body, w, r.Context()}
			extra.ServeHTTP(w, r)
			return nil
		}
	}
	if err := h.seat(w, r); err != nil {
		w.rejected = apierrors.IsTooManyRequests(err)
		return err
	}
	for prefix, limited := range h.limited {
		if strings.HasPrefix(r.URL.Path, prefix) {
			r.Body = watchedBody{r.Body, w, r.Context()}
			limited.ServeHTTP(w, r)
			return nil
		}
	}
	if err := h.authorizePath(r); err != nil {
		return err
	}
	if _, err := timeoutOf(r); err != nil {
		// Requests for resources are checked later, because streams and proxies ignore the parameter.
		if parseRoutePrefix(r.URL.Path).resource == "" {
			return err
		}
	}
	if document, ok := h.documents[strings.TrimSuffix(r.URL.Path, "/")]; ok {
		document.ServeHTTP(w, r)
		return nil
	}
	if r.URL.Path == "/version" || r.URL.Path == "/version/" {
		return writeJSON(w, http.StatusOK, h.info)
	}
	if api := h.aggregatedAPI(r.URL.Path); api != nil {
		return h.proxyAggregated(w, r, api)
	}
	if done, err := h.discovery.serveDocuments(w, r); done {
		return err
	}
	return h.serveObjects(w, r)
}

func (h *Handler) serveObjects(w *responseWriter, r *http.Request) error {
	route, ok := parseRoute(r.URL.Path)
	if !ok {
		if err := h.authorize(r, pathRequest(r)); err != nil {
			return err
		}
		return notFound()
	}
	if route.resource == "" {
		return h.discovery.resourceList(w, r, route.gv)
	}
	if h.discovery.isExtension(route.gv) {
		return h.serveExtension(w, r, route)
	}
	if route.watch {
		var err error
		if r, err = route.asWatch(r); err != nil {
			return err
		}
	}
	if err := h.checkEmptyNamespace(r, route); err != nil {
		return err
	}
	target, ok := h.target(route)
	if !ok {
		h.objects.CatchUp(r.Context())
		target, ok = h.target(route)
	}
	if !ok {
		if err := h.authorizeAbsent(r, route); err != nil {
			return err
		}
		return notFound()
	}
	if err := requireJSON(r, target); err != nil {
		return err
	}
	if target.Kind.Deprecated != "" {
		addWarning(w, target.Kind.Deprecated)
	}
	verb := verbOf(r, target)
	if verb == nil {
		if err := h.authorizeAbsent(r, route); err != nil {
			return err
		}
		return methodNotAllowed(r)
	}
	w.labels = labelsOf(r, target)
	watching := target.Name == "" && isWatch(r)
	if watching || streamFuncs[target.Subresource] != nil {
		if err := chargeStream(w, r); err != nil {
			return err
		}
		defer h.requests.LongRunning(w.labels)()
		w.setLongRunning()
		if !watching {
			w.releaseSeat() // A watch holds its seat until it has sent the initial events.
		}
		return verb(h, w, r, target)
	}
	defer h.requests.InFlight(r.Method != http.MethodGet && r.Method != http.MethodHead)()
	timeout, err := timeoutOf(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	r.Body = http.MaxBytesReader(w, watchedBody{r.Body, w, ctx}, bodyLimit)
	return verb(h, w, r.WithContext(ctx), target)
}

// timeoutOf returns the request's timeout parameter, capped at requestTimeout.
func timeoutOf(r *http.Request) (time.Duration, error) {
	text := parameter(r, "timeout")
	if text == "" {
		return requestTimeout, nil
	}
	asked, err := time.ParseDuration(text)
	if err != nil {
		return 0, apierrors.NewBadRequest("invalid timeout specified in the request URL - " + err.Error())
	}
	if asked <= 0 || asked > requestTimeout {
		return requestTimeout, nil
	}
	return asked, nil
}

// parameter returns a query parameter.
func parameter(r *http.Request, name string) string {
	if r.URL.RawQuery == "" {
		return ""
	}
	return r.URL.Query().Get(name)
}

func methodNotAllowed(r *http.Request) error {
	verb := strings.ToLower(r.Method)
	return apierrors.NewGenericServerResponse(http.StatusMethodNotAllowed, verb, schema.GroupResource{}, "", "", 0, false)
}

func notFound() *apierrors.StatusError {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure, Code: http.StatusNotFound, Reason: metav1.StatusReasonNotFound,
		Message: "the server could not find the requested resource", Details: &metav1.StatusDetails{},
	}}
}

// fail writes an error; it is the one place that maps errors to HTTP.
func fail(logger *slog.Logger, w *responseWriter, r *http.Request, err error) {
	if w.started {
		logger.Debug("response interrupted", "path", r.URL.Path, "cause", err)
		return
	}
	status := statusOf(logger, r, err)
	w.timedOut = status.Code == http.StatusGatewayTimeout
	if w.record != nil {
		w.record.status = &status
	}
	if status.Details != nil && status.Details.RetryAfterSeconds > 0 {
		w.Header().Set("Retry-After", fmt.Sprint(status.Details.RetryAfterSeconds))
	}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if err := writeStatus(w, r, int(status.Code), &status); err != nil {
		logger.Debug("error response could not be written", "path", r.URL.Path, "cause", err)
	}
}

func statusOf(logger *slog.Logger, r *http.Request, err error) metav1.Status {
	var known apierrors.APIStatus
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &known):
	case errors.As(err, &large):
		known = apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("limit is %d", bodyLimit))
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		known = apierrors.NewTimeoutError("request did not complete within the allotted timeout", 0)
	case errors.Is(err, context.Canceled):
		known = apierrors.NewGenericServerResponse(http.StatusServiceUnavailable, r.Method, schema.GroupResource{}, "", "the request was cancelled", 0, false)
	default:
		logger.Error("request failed with an internal error", "method", r.Method, "path", r.URL.Path, "error", err)
		known = apierrors.NewInternalError(err)
	}
	status := known.Status()
	status.TypeMeta = metav1.TypeMeta{Kind: "Status", APIVersion: "v1"}
	status.Code = cmp.Or(status.Code, http.StatusInternalServerError)
	return status
}
