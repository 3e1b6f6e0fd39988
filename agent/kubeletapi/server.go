// Package kubeletapi serves the kubelet's HTTPS API on port 10250: metrics, the stats summary, logs, exec,
// attach and port forwarding. Its clients are metrics-server, Prometheus and monitoring agents.
package kubeletapi

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"log/slog"
	"net/http"
	"runtime"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/stats"
	"github.com/musterhq/muster/internal/security/delegated"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// writeTimeout is how long a client may take to read a response, or one chunk of a stream.
const writeTimeout = 95 * time.Second

// Config configures the API.
type Config struct {
	Node string
	// Verify checks that the cluster's CA issued a client certificate.
	Verify func(*x509.Certificate) error
	// Reviews delegates authentication and authorization to the API server.
	Reviews delegated.Reviews
	// Pods lists the node's pods.
	Pods func() []*corev1.Pod
	// Healthy returns why the node cannot run pods, or nil.
	Healthy func(ctx context.Context) error
	Stats   *stats.Stats
	// Metrics has the agent's metrics, and Probes those of container probes.
	Metrics, Probes prometheus.Gatherer
	// Logs writes a container's log to send. Its error is a gRPC status.
	Logs func(ctx context.Context, request *agentv1.LogsRequest, send func([]byte) error) error
	// Sessions connect callers with pods.
	Sessions Sessions
	Logger   *slog.Logger
}

// New returns the handler of the API.
func New(cfg Config) http.Handler {
	s := &server{cfg: cfg, paths: http.NewServeMux()}
	for path, serve := range map[string]http.HandlerFunc{
		"/healthz": s.healthz, "/healthz/": s.healthz,
		"GET /pods": s.pods, "GET /pods/": s.pods,
		"/stats/summary": s.summary, "/stats/summary/": s.summary,
		"/metrics": exposed(cfg.Metrics), "/metrics/probes": exposed(cfg.Probes),
		"/metrics/resource": s.resource, "/metrics/cadvisor": s.cadvisor,
		"GET /containerLogs/{namespace}/{pod}/{container}": s.logs, "GET /logs/": files(logFiles),
	} {
		s.paths.HandleFunc(path, serve)
	}
	for name, serve := range map[string]http.HandlerFunc{"exec": s.exec, "attach": s.attach, "run": s.run} {
		for _, pod := range []string{"{namespace}/{pod}", "{namespace}/{pod}/{uid}"} {
			s.paths.HandleFunc("POST /"+name+"/"+pod+"/{container}", serve)
			if name != "run" {
				s.paths.HandleFunc("GET /"+name+"/"+pod+"/{container}", serve)
			}
		}
	}
	for _, method := range []string{"GET", "POST"} {
		s.paths.HandleFunc(method+" /portForward/{namespace}/{pod}", s.portForward)
		s.paths.HandleFunc(method+" /portForward/{namespace}/{pod}/{uid}", s.portForward)
	}
	return delegated.Guard(delegated.Config{Verify: cfg.Verify, Reviews: cfg.Reviews, Permissions: permissions(cfg.Node), Logger: cfg.Logger}, s)
}

type server struct {
	cfg   Config
	paths *http.ServeMux
}

// longRunning has the first path segments of streaming requests, which have no write deadline.
var longRunning = map[string]bool{"containerLogs": true, "exec": true, "attach": true, "run": true, "portForward": true}

// ServeHTTP serves an authorized request.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/"); !longRunning[first] {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	}
	s.paths.ServeHTTP(w, r)
}

func (s *server) pods(w http.ResponseWriter, _ *http.Request) {
	list := corev1.PodList{Kind: "PodList", APIVersion: "v1", Items: []corev1.Pod{}}
	for _, p := range s.cfg.Pods() {
		list.Items = append(list.Items, *p)
	}
	s.write(w, &list)
}

// summary leaves out the network and disks with ?only_cpu_and_memory=true.
func (s *server) summary(w http.ResponseWriter, r *http.Request) {
	measure := s.cfg.Stats.All
	if r.URL.Query().Get("only_cpu_and_memory") == "true" {
		measure = s.cfg.Stats.CPUAndMemory
	}
	used, err := measure(r.Context())
	if err != nil {
		s.fail(w, r, err)
		return
	}
	s.write(w, s.cfg.Stats.Summary(used))
}

func (s *server) resource(w http.ResponseWriter, r *http.Request) {
	used, err := s.cfg.Stats.CPUAndMemory(r.Context())
	if err != nil {
		s.cfg.Logger.Warn("collecting resource metrics failed", "error", err) // resource_scrape_error reports it to the client.
	}
	expose(w, r, stats.Resource(used))
}

func (s *server) cadvisor(w http.ResponseWriter, r *http.Request) {
	used, err := s.cfg.Stats.All(r.Context())
	if err != nil {
		s.fail(w, r, err)
		return
	}
	expose(w, r, stats.Cadvisor(used, runtime.NumCPU()))
}

func (s *server) fail(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() == nil {
		s.cfg.Logger.Warn("kubelet API request failed", "path", r.URL.Path, "error", err)
	}
	http.Error(w, "Internal Error: "+err.Error(), http.StatusInternalServerError)
}

func (s *server) write(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(v); err != nil {
		s.cfg.Logger.Debug("writing the response failed", "cause", err)
	}
}

// expose serves metrics that were collected for this request.
func expose(w http.ResponseWriter, r *http.Request, metrics prometheus.Collector) {
	one := prometheus.NewRegistry()
	one.MustRegister(metrics)
	exposed(one)(w, r)
}

func exposed(metrics prometheus.Gatherer) http.HandlerFunc {
	return promhttp.HandlerFor(metrics, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}).ServeHTTP
}
