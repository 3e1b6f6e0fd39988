// Package summary reduces a node's series to a few values for the node, each workload and each route. Agents do that
// for their own series, and servers for a namespace that has just been created. It avoids the PromQL engine, which would cost every
// idle machine memory and CPU time. A test compares the results with the engine's.
package summary

import (
	"context"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	summaryv1 "github.com/musterhq/muster/proto/muster/summary/v1"
)

// Window is the period that a summary covers.
const Window = 2 * time.Minute

// The metrics that are summarized.
const (
	nodeCPU         = "node_cpu_seconds_total"
	memoryTotal     = "node_memory_MemTotal_bytes"
	memoryAvailable = "node_memory_MemAvailable_bytes"
	containerCPU    = "container_cpu_usage_seconds_total"
	workingSet      = "container_memory_working_set_bytes"
	received        = "container_network_receive_bytes_total"
	transmitted     = "container_network_transmit_bytes_total"
	requests        = "muster_ingress_requests_total"
)

var sources = sync.OnceValue(func() *labels.Matcher {
	names := []string{nodeCPU, memoryTotal, memoryAvailable, containerCPU, workingSet, received, transmitted, requests}
	return labels.MustNewMatcher(labels.MatchRegexp, "__name__", strings.Join(names, "|"))
})

// Summary has the values of one node.
type Summary map[Key]float64

// Read summarizes the Window that ends at a time, from the series that are labeled with the node's name.
func Read(ctx context.Context, store storage.Queryable, node string, at time.Time) (Summary, error) {
	q, err := store.Querier(at.Add(-Window).UnixMilli(), at.UnixMilli())
	if err != nil {
		return nil, err
	}
	defer func() { _ = q.Close() }()
	set := q.Select(ctx, true, nil, sources(), labels.MustNewMatcher(labels.MatchEqual, "node", node))
	out := Summary{}
	var available reading
	r := reader{end: at.UnixMilli()}
	for set.Next() {
		l := set.At().Labels()
		latest, rate := r.read(set.At())
		if l.Get("__name__") == memoryAvailable {
			available = latest
		}
		out.addSeries(l, latest, rate)
		if len(out) > maxValues {
			return nil, errInvalid
		}
	}
	total, ok := out[Key{Metric: summaryv1.Metric_METRIC_NODE_MEMORY_TOTAL}]
	out.add(summaryv1.Metric_METRIC_NODE_MEMORY_USED, labels.EmptyLabels(), reading{total - available.value, ok && available.ok})
	return out, set.Err()
}

func (s Summary) addSeries(l labels.Labels, latest, rate reading) {
	switch l.Get("__name__") {
	case nodeCPU:
		switch l.Get("mode") {
		case "idle":
			s.add(summaryv1.Metric_METRIC_NODE_CPU_CORES, l, reading{1, latest.ok})
		case "iowait", "steal":
		default:
			s.add(summaryv1.Metric_METRIC_NODE_CPU_USAGE, l, rate)
		}
	case memoryTotal:
		s.add(summaryv1.Metric_METRIC_NODE_MEMORY_TOTAL, l, latest)
	case containerCPU:
		s.add(summaryv1.Metric_METRIC_WORKLOAD_CPU_USAGE, l, rate)
	case workingSet:
		s.add(summaryv1.Metric_METRIC_WORKLOAD_MEMORY, l, latest)
	case received:
		s.add(summaryv1.Metric_METRIC_WORKLOAD_RECEIVE, l, rate)
	case transmitted:
		s.add(summaryv1.Metric_METRIC_WORKLOAD_TRANSMIT, l, rate)
	case requests:
		s.add(summaryv1.Metric_METRIC_ROUTE_REQUESTS, l, rate)
		if strings.HasPrefix(l.Get("code"), "5") {
			s.add(summaryv1.Metric_METRIC_ROUTE_ERRORS, l, rate)
		}
	}
}

func (s Summary) add(metric summaryv1.Metric, l labels.Labels, r reading) {
	if r.ok && plausible(r.value) {
		s[keyOf(metric, l)] += r.value
	}
}

// plausible excludes the values that would erase the other nodes' parts of a sum.
func plausible(value float64) bool { return value >= 0 && !math.IsInf(value, 1) }
