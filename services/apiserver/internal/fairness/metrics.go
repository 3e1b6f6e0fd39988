package fairness

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/services/apiserver/internal/fairness/seats"
)

// Levels returns the counters of each priority level, and of the reserves for Muster's components.
func (g *Gate) Levels() []seats.Counts {
	var out []seats.Counts
	for _, l := range g.now().sorted() {
		out = append(out, l.seats.Counts())
	}
	return append(out, g.control.Counts(), g.nodes.Counts(), g.nodeLists.Counts())
}

// metrics are the Kubernetes metrics that apply here, under the same names.
var metrics = []struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(seats.Counts) int64
}{
	{described("nominal_limit_seats", "Nominal number of execution seats configured for each priority level"), prometheus.GaugeValue, func(c seats.Counts) int64 { return int64(c.Seats) }},
	{described("lower_limit_seats", "Configured lower bound on number of execution seats available to each priority level"), prometheus.GaugeValue, func(c seats.Counts) int64 { return int64(c.Reserved) }},
	{described("upper_limit_seats", "Configured upper bound on number of execution seats available to each priority level"), prometheus.GaugeValue, func(c seats.Counts) int64 { return int64(c.Max) }},
	{described("current_executing_seats", "Number of seats currently taken by requests of each priority level"), prometheus.GaugeValue, func(c seats.Counts) int64 { return c.Taken }},
	{described("current_inqueue_requests", "Number of requests currently pending in queues of each priority level"), prometheus.GaugeValue, func(c seats.Counts) int64 { return c.Waiting }},
	{described("dispatched_requests_total", "Number of requests dispatched by each priority level"), prometheus.CounterValue, func(c seats.Counts) int64 { return int64(c.Admitted) }},
	{described("rejected_requests_total", "Number of requests rejected by each priority level"), prometheus.CounterValue, func(c seats.Counts) int64 { return int64(c.Rejected) }},
}

func described(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("apiserver_flowcontrol_"+name, help, []string{"priority_level"}, nil)
}

// Describe implements prometheus.Collector.
func (g *Gate) Describe(out chan<- *prometheus.Desc) {
	for _, m := range metrics {
		out <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (g *Gate) Collect(out chan<- prometheus.Metric) {
	for _, l := range g.Levels() {
		for _, m := range metrics {
			out <- prometheus.MustNewConstMetric(m.desc, m.kind, float64(m.value(l)), l.Name)
		}
	}
}
