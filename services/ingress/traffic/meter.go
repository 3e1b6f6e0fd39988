// Package traffic records the ingress proxy's traffic in metrics and an access log.
package traffic

import (
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// Fault says why a request or a stream failed. Client errors are not faults.
type Fault string

// The faults.
const (
	NoEndpoint  Fault = "no_endpoint"
	Unreachable Fault = "unreachable"
	Timeout     Fault = "timeout"
	// Broken is a truncated or malformed response.
	Broken Fault = "broken"
	// Invalid is a route or a backend whose configuration cannot be served.
	Invalid Fault = "invalid"
	// BackendError is an error that the backend returned: a 5xx, or an equivalent gRPC status.
	BackendError Fault = "backend"
)

// bounds are the upper bounds of the latency buckets, in seconds.
var bounds = [...]float64{.001, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 60}

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("muster_ingress_"+name, help, append([]string{"kind", "namespace", "name", "service"}, labels...), nil)
}

var (
	requests = describe("requests_total", "Requests by routing object and status code.", "code")
	faults   = describe("errors_total", "Failed requests and streams, excluding client errors.", "reason")
	latency  = describe("request_duration_seconds", "Time from the request headers to the end of the response, excluding long polls, streams and upgraded connections.")
	hung     = describe("hung_requests_total", "Requests whose client gave up after waiting longer than any recent response took.")
	ignored  = describe("ignored_requests_total", "Requests that show neither that the backend works nor that it fails.", "code")
	culprits = describe("endpoint_errors_total", "Failed and hung requests of the first few endpoints that have failed recently.", "endpoint")
	streams  = describe("streams_total", "Completed TCP and TLS connections and UDP flows.")
	sent     = describe("sent_bytes_total", "Bytes of response bodies and streams sent to clients.")
)

// Meters is a prometheus.Collector. It avoids metric vectors, which scan all series to delete those of one
// object. The zero value is ready to use.
type Meters struct {
	mu     sync.Mutex
	meters map[subject]*Meter
}

// subject is a routing object and one of its backend Services. service is empty for streams, and for requests
// that are not assigned to a Service.
type subject struct {
	source  ingressconfig.Source
	service string
}

// Meter counts for one subject.
type Meter struct {
	subject
	users int // under the lock of Meters

	mu      sync.Mutex
	codes   map[int]uint64
	faults  map[Fault]uint64
	buckets [len(bounds) + 1]uint64
	seconds float64
	streams uint64
	sent    int64
	hung    uint64
	ignored map[int]uint64
	waits   waits
	failing failingEndpoints
}

// Use returns an object's meter. Its series exist until every user has called release.
func (ms *Meters) Use(source ingressconfig.Source) (m *Meter, release func()) {
	return ms.UseBackend(source, "")
}

// UseBackend is Use for the requests that an object routes to one Service.
func (ms *Meters) UseBackend(source ingressconfig.Source, service string) (m *Meter, release func()) {
	key := subject{source, service}
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if ms.meters == nil {
		ms.meters = map[subject]*Meter{}
	}
	m = ms.meters[key]
	if m == nil {
		m = &Meter{subject: key}
		ms.meters[key] = m
	}
	m.users++
	return m, func() {
		ms.mu.Lock()
		defer ms.mu.Unlock()
		m.users--
		if m.users == 0 {
			delete(ms.meters, key)
		}
	}
}

func (m *Meter) count(r *Record, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.codes == nil {
		m.codes = map[int]uint64{}
		m.faults = map[Fault]uint64{}
		m.ignored = map[int]uint64{}
	}
	m.sent += r.Sent
	if r.Fault != "" {
		m.faults[r.Fault]++
	}
	if r.Status == 0 {
		m.streams++
		return
	}
	m.codes[r.Status]++
	hasHung := m.waits.observe(r, took)
	failed := hasHung || r.Fault != ""
	if hasHung {
		m.hung++
	}
	if failed && r.Endpoint != "" {
		m.failing.add(r.Endpoint, r.Began.Add(took))
	}
	if !failed && (r.Ignored || r.Status == StatusClientClosed) {
		m.ignored[r.Status]++
	}
	if hasHung || m.waits.isLatency(r, took) {
		seconds := took.Seconds()
		bucket, _ := slices.BinarySearch(bounds[:], seconds)
		m.buckets[bucket]++
		m.seconds += seconds
	}
}

// Describe implements prometheus.Collector.
func (*Meters) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{requests, faults, hung, ignored, culprits, latency, streams, sent} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (ms *Meters) Collect(out chan<- prometheus.Metric) {
	ms.mu.Lock()
	all := slices.Collect(maps.Values(ms.meters))
	ms.mu.Unlock()
	for _, m := range all {
		for _, metric := range m.read() {
			out <- metric
		}
	}
}

func (m *Meter) read() (all []prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.codes == nil {
		return nil
	}
	labels := []string{m.source.Kind, m.source.Namespace, m.source.Name, m.service}
	counter := func(d *prometheus.Desc, n uint64, more ...string) {
		all = append(all, prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), slices.Concat(labels, more)...))
	}
	counter(sent, uint64(m.sent))
	for fault, n := range m.faults {
		counter(faults, n, string(fault))
	}
	for code, n := range m.codes {
		counter(requests, n, strconv.Itoa(code))
	}
	for code, n := range m.ignored {
		counter(ignored, n, strconv.Itoa(code))
	}
	m.failing.expire(time.Now())
	for _, e := range m.failing {
		counter(culprits, e.count, e.address)
	}
	if m.hung > 0 {
		counter(hung, m.hung)
	}
	if m.streams > 0 {
		counter(streams, m.streams)
	}
	if len(m.codes) == 0 {
		return all
	}
	below, total := map[float64]uint64{}, uint64(0)
	for i, bound := range bounds {
		total += m.buckets[i]
		below[bound] = total
	}
	return append(all, prometheus.MustNewConstHistogram(latency, total+m.buckets[len(bounds)], m.seconds, below, labels...))
}
