package summary

import (
	"github.com/prometheus/prometheus/model/labels"

	summaryv1 "github.com/musterhq/muster/proto/muster/summary/v1"
)

// metric describes a recorded metric. Those of nodes have only a name.
type metric struct{ name, kindLabel, nameLabel string }

func (m metric) ofNode() bool { return m.nameLabel == "" }

var metrics = [...]metric{
	summaryv1.Metric_METRIC_NODE_CPU_USAGE:    {name: "muster_node_cpu_usage_cores"},
	summaryv1.Metric_METRIC_NODE_CPU_CORES:    {name: "muster_node_cpu_cores"},
	summaryv1.Metric_METRIC_NODE_MEMORY_USED:  {name: "muster_node_memory_used_bytes"},
	summaryv1.Metric_METRIC_NODE_MEMORY_TOTAL: {name: "muster_node_memory_total_bytes"},

	summaryv1.Metric_METRIC_WORKLOAD_CPU_USAGE: {"muster_workload_cpu_usage_cores", "workload_kind", "workload"},
	summaryv1.Metric_METRIC_WORKLOAD_MEMORY:    {"muster_workload_memory_working_set_bytes", "workload_kind", "workload"},
	summaryv1.Metric_METRIC_WORKLOAD_RECEIVE:   {"muster_workload_network_receive_bytes_per_second", "workload_kind", "workload"},
	summaryv1.Metric_METRIC_WORKLOAD_TRANSMIT:  {"muster_workload_network_transmit_bytes_per_second", "workload_kind", "workload"},

	summaryv1.Metric_METRIC_ROUTE_REQUESTS: {"muster_route_requests_per_second", "kind", "name"},
	summaryv1.Metric_METRIC_ROUTE_ERRORS:   {"muster_route_errors_per_second", "kind", "name"},
}

// Subject is a workload or a route. It is empty for a node's metrics.
type Subject struct{ Namespace, Kind, Name string }

// Key identifies a value in a Summary.
type Key struct {
	Subject
	Metric summaryv1.Metric
}

func keyOf(id summaryv1.Metric, l labels.Labels) Key {
	m := metrics[id]
	if m.ofNode() {
		return Key{Metric: id}
	}
	return Key{Subject{l.Get("namespace"), l.Get(m.kindLabel), l.Get(m.nameLabel)}, id}
}

// Labels returns the series to which a node's value is added.
func (k Key) Labels(node string) labels.Labels {
	m := metrics[k.Metric]
	if m.ofNode() {
		return labels.FromStrings("__name__", m.name, "node", node)
	}
	return labels.FromStrings("__name__", m.name, "namespace", k.Namespace, m.kindLabel, k.Kind, m.nameLabel, k.Name).WithoutEmpty()
}
