package dns

import (
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"
)

// metrics are the server's Prometheus metrics.
type metrics struct {
	answers  *prometheus.CounterVec
	frequent map[answerLabels]prometheus.Counter
	duration map[bool]prometheus.Observer // by whether the name is a cluster name
}

// answerLabels are the labels of the answers counter.
type answerLabels struct {
	ours  bool
	rcode int
}

// newMetrics registers the metrics, unless registry is nil.
func newMetrics(registry prometheus.Registerer) metrics {
	if registry == nil {
		registry = prometheus.NewRegistry()
	}
	duration := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "muster_dns_duration_seconds", Help: "DNS query latency in seconds, for cluster names and other names.",
		Buckets: prometheus.ExponentialBuckets(0.00005, 4, 10),
	}, []string{"names"})
	m := metrics{
		answers: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "muster_dns_answers_total", Help: "Number of responses from the node's DNS server, by response code, for cluster names and other names.",
		}, []string{"names", "rcode"}),
		duration: map[bool]prometheus.Observer{true: duration.WithLabelValues("cluster"), false: duration.WithLabelValues("other")},
	}
	registry.MustRegister(m.answers, duration)
	m.frequent = map[answerLabels]prometheus.Counter{}
	for _, ours := range []bool{true, false} {
		for _, rcode := range []int{dns.RcodeSuccess, dns.RcodeNameError} {
			m.frequent[answerLabels{ours, rcode}] = m.counter(ours, rcode)
		}
	}
	return m
}

func (m metrics) answered(ours bool, rcode int, took time.Duration) {
	counter, ok := m.frequent[answerLabels{ours, rcode}]
	if !ok {
		counter = m.counter(ours, rcode)
	}
	counter.Inc()
	m.duration[ours].Observe(took.Seconds())
}

func (m metrics) counter(ours bool, rcode int) prometheus.Counter {
	names, code := "other", dns.RcodeToString[rcode]
	if ours {
		names = "cluster"
	}
	if code == "" { // An upstream server sent an unassigned code.
		code = "other"
	}
	return m.answers.WithLabelValues(names, code)
}
