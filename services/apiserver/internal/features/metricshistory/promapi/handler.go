// Package promapi serves Prometheus' HTTP API for queries, and its federation endpoint.
package promapi

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/version"
)

// prefix is the path below which the API is served. Below prefix + "namespaces/NAME/", it sees only that namespace.
const prefix = "/prometheus/"

// The limits of one request.
const (
	maxBodySize  = 64 << 10 // bytes
	maxSamples   = 5_000_000
	maxPoints    = 11_000
	maxSelectors = 100
	maxDuration  = 30 * time.Second
)

// prometheusVersion is the Prometheus release of the query engine. Clients choose features by it.
const prometheusVersion = "3.17.1"

// Handler serves the API to the user in each request's context.
type Handler struct {
	source func(user access.User, namespace string) (storage.Queryable, error)
	engine func() *promql.Engine // created by the first query
	// Rollouts and alerting rules have dedicated queues, so that users cannot delay them.
	users, rollouts, rules *queue

	// Alerting, if not nil, has the data of api/v1/rules and api/v1/alerts. Set it before the first request.
	Alerting Alerting
}

// New returns a Handler. source returns the series that a user may read, or an Error.
func New(source func(user access.User, namespace string) (storage.Queryable, error)) *Handler {
	p := parser.NewParser(parser.Options{}) //nolint:forbidigo // The engine gets only queries that promquery has checked.
	engine := sync.OnceValue(func() *promql.Engine {
		return promql.NewEngine(promql.EngineOpts{
			Parser: p, MaxSamples: maxSamples, Timeout: maxDuration, EnableAtModifier: true, EnableNegativeOffset: true,
			EnableQueryCost:          true, // Otherwise the engine notices a cancellation only between series.
			NoStepSubqueryIntervalFn: func(int64) int64 { return defaultSubqueryStep.Milliseconds() },
		})
	})
	return &Handler{
		source: source, engine: engine,
		users:    newQueue("user", userSpare, userCores, userCredit),
		rollouts: newQueue("namespace", rolloutSpare, rolloutCores, rolloutCredit),
		rules:    newQueue("namespace", ruleSpare, ruleCores, ruleCredit),
	}
}

// call is one request in progress.
type call struct {
	*Handler
	w      http.ResponseWriter
	r      *http.Request
	series storage.Queryable
	limit  int   // of the results; 0 is none
	err    error // the first invalid parameter
	// syntaxError is set if err is a mistake at a known position of the query.
	syntaxError *syntaxError
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := &call{Handler: h, w: w, r: r}
	if err := c.serve(); err != nil {
		c.fail(err)
	}
}

func (c *call) serve() (err error) {
	user, ok := access.UserFrom(c.r.Context())
	if !ok {
		return Forbidden("the request is not authenticated")
	}
	namespace, path := splitPath(c.r.URL.Path)
	if c.series, err = c.source(user, namespace); err != nil {
		return err
	}
	if c.r.Method != http.MethodGet && c.r.Method != http.MethodPost {
		c.w.Header().Set("Allow", "GET, POST")
		return &Error{http.StatusMethodNotAllowed, "bad_data", "use GET or POST"}
	}
	c.r.Body = http.MaxBytesReader(c.w, c.r.Body, maxBodySize)
	if err := c.r.ParseForm(); err != nil {
		return badData("the parameters are invalid, or exceed the limit of %d KiB: %v", maxBodySize>>10, err)
	}
	if data := c.alertingData(user, namespace, path); c.err != nil {
		return c.err
	} else if data != nil {
		return c.respond(data, nil)
	}
	if data := fixedData(path); data != nil {
		return c.respond(data, nil)
	}
	endpoint := c.endpoint(path)
	if endpoint == nil {
		return &Error{http.StatusNotFound, "not_found", fmt.Sprintf("Muster does not serve the endpoint %q", c.r.URL.Path)}
	}
	c.limit = c.count("limit")
	timeout := c.duration("timeout", maxDuration)
	if c.err != nil {
		return c.err
	}
	if timeout <= 0 || timeout > maxDuration {
		timeout = maxDuration
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), timeout)
	defer cancel()
	queue, tenant := c.queueOf(user, namespace)
	return queue.run(ctx, tenant, endpoint)
}

// splitPath returns the namespace in a request's path, if there is one, and the endpoint's path.
func splitPath(path string) (namespace, endpoint string) {
	path = strings.TrimPrefix(path, prefix)
	if parts := strings.SplitN(path, "/", 3); len(parts) == 3 && parts[0] == "namespaces" && parts[1] != "" {
		return parts[1], parts[2]
	}
	return "", path
}

func (c *call) endpoint(path string) func(context.Context) error {
	if rest, ok := strings.CutPrefix(path, "api/v1/label/"); ok {
		if name, ok := strings.CutSuffix(rest, "/values"); ok {
			return func(ctx context.Context) error { return c.labelValues(ctx, name) }
		}
	}
	return map[string]func(context.Context) error{
		"api/v1/query": c.query, "api/v1/query_range": c.queryRange, "api/v1/format_query": c.formatQuery,
		"api/v1/series": c.listSeries, "api/v1/labels": c.labelNames, "api/v1/metadata": c.metadata, "federate": c.federate,
	}[path]
}

// fixedData returns the responses that do not depend on series. Grafana requests all of them.
func fixedData(path string) any {
	switch path {
	case "api/v1/status/buildinfo":
		return map[string]string{
			"version": prometheusVersion, "revision": version.Commit, "branch": "muster " + version.Version,
			"buildUser": "", "buildDate": version.Date, "goVersion": runtime.Version(),
		}
	case "api/v1/rules":
		return map[string][]any{"groups": {}}
	case "api/v1/alerts":
		return map[string][]any{"alerts": {}}
	case "api/v1/query_exemplars":
		return []any{}
	}
	return nil
}
