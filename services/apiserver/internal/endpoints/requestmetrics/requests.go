// Package requestmetrics exports the REST API's request metrics under Kubernetes' names, so that existing API
// server dashboards and alerts work.
package requestmetrics

import (
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Labels describe a request. They come from the kind table and never from the client, who could otherwise
// create unlimited series.
type Labels struct {
	// Verb in capitals, such as LIST; Scope is resource, namespace, cluster or empty.
	Verb, DryRun, Group, Version, Resource, Subresource, Scope string
}

// maxSeries bounds the combinations of labels and codes, because users can create and delete CRDs without
// limit. Additional combinations are counted without labels.
const maxSeries = 10_000

// The bounds of the histograms are Kubernetes', in seconds.
var (
	durationBuckets = []float64{0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60}
	sliBuckets      = []float64{0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60}
)

// Requests records request metrics. It is safe for concurrent use, and a nil Requests records nothing.
type Requests struct {
	total          *prometheus.CounterVec
	terminated     *prometheus.CounterVec
	duration, sli  *prometheus.HistogramVec
	longRunning    *prometheus.GaugeVec
	reads, changes atomic.Int64 // in flight

	mu     sync.RWMutex
	series map[key]*series // looked up faster than by the vectors' own maps
}

type key struct {
	Labels
	code int
}

type series struct {
	total         prometheus.Counter
	duration, sli prometheus.Observer
}

// New returns Requests whose metrics are in the registry.
func New(registry prometheus.Registerer) *Requests {
	names := []string{"verb", "dry_run", "group", "version", "resource", "subresource", "scope", "component"}
	r := &Requests{
		series: map[key]*series{},
		total: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "apiserver_request_total", Help: "Counter of apiserver requests broken out for each verb, dry run value, group, version, resource, scope, component, and HTTP response code.",
		}, append(names[:len(names):len(names)], "code")),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "apiserver_request_duration_seconds", Buckets: durationBuckets,
			Help: "Response latency distribution in seconds for each verb, dry run value, group, version, resource, subresource, scope and component.",
		}, names),
		sli: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "apiserver_request_sli_duration_seconds", Buckets: sliBuckets,
			Help: "Response latency distribution in seconds, for service level objectives, for each verb, group, version, resource, subresource, scope and component.",
		}, append([]string{"verb"}, names[2:]...)),
		longRunning: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "apiserver_longrunning_requests", Help: "Gauge of all active long-running apiserver requests broken out by verb, group, version, resource, scope and component.",
		}, append([]string{"verb"}, names[2:]...)),
	}
	r.terminated = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "apiserver_request_terminations_total", Help: "Number of requests which apiserver terminated in self-defense.",
	}, append([]string{"verb"}, append(names[2:len(names):len(names)], "code")...))
	registry.MustRegister(r.total, r.terminated, r.duration, r.sli, r.longRunning)
	for kind, count := range map[string]*atomic.Int64{"readOnly": &r.reads, "mutating": &r.changes} {
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "apiserver_current_inflight_requests", Help: "Number of requests in flight, excluding long-running requests, per request kind.",
			ConstLabels: prometheus.Labels{"request_kind": kind},
		}, func() float64 { return float64(count.Load()) }))
	}
	r.begin()
	return r
}

// begin creates the series that recording rules add up. A sum with a missing term is empty, and so would be
// the error budget that alerts use.
func (r *Requests) begin() {
	for _, l := range []Labels{{Verb: "GET", Scope: "resource"}, {Verb: "LIST", Scope: "namespace"}, {Verb: "LIST", Scope: "cluster"}, {Verb: "POST", Scope: "resource"}} {
		l.Version, l.Resource = "v1", "pods"
		for _, code := range []int{http.StatusOK, http.StatusInternalServerError} {
			r.of(key{l, code})
		}
	}
}

// InFlight counts an in-flight request until the returned function is called.
func (r *Requests) InFlight(changes bool) (done func()) {
	if r == nil {
		return func() {}
	}
	count := &r.reads
	if changes {
		count = &r.changes
	}
	count.Add(1)
	return func() { count.Add(-1) }
}

// LongRunning is InFlight for watches, logs and other streams.
func (r *Requests) LongRunning(l Labels) (done func()) {
	if r == nil {
		return func() {}
	}
	gauge := r.longRunning.WithLabelValues(l.Verb, l.Group, l.Version, l.Resource, l.Subresource, l.Scope, "apiserver")
	gauge.Inc()
	return gauge.Dec
}

// Observe records a completed request with its status code and duration.
func (r *Requests) Observe(l Labels, code int, took time.Duration) {
	if r == nil {
		return
	}
	s := r.of(key{l, code})
	s.total.Inc()
	s.duration.Observe(took.Seconds())
	if l.DryRun == "" {
		s.sli.Observe(took.Seconds())
	}
}

// Terminated counts a request that the server terminated to protect itself, because it got no seat or timed
// out.
func (r *Requests) Terminated(l Labels, code int) {
	if r != nil {
		r.terminated.WithLabelValues(l.Verb, l.Group, l.Version, l.Resource, l.Subresource, l.Scope, "apiserver", strconv.Itoa(code)).Inc()
	}
}

func (r *Requests) of(k key) *series {
	r.mu.RLock()
	s := r.series[k]
	r.mu.RUnlock()
	if s != nil {
		return s
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s = r.series[k]
	if s != nil {
		return s
	}
	if len(r.series) >= maxSeries {
		k = key{code: k.code}
		s = r.series[k]
		if s != nil {
			return s
		}
	}
	s = &series{
		total:    r.total.WithLabelValues(k.Verb, k.DryRun, k.Group, k.Version, k.Resource, k.Subresource, k.Scope, "apiserver", strconv.Itoa(k.code)),
		duration: r.duration.WithLabelValues(k.Verb, k.DryRun, k.Group, k.Version, k.Resource, k.Subresource, k.Scope, "apiserver"),
		sli:      r.sli.WithLabelValues(k.Verb, k.Group, k.Version, k.Resource, k.Subresource, k.Scope, "apiserver"),
	}
	r.series[k] = s
	return s
}
