package top

import (
	"fmt"
	"strings"
)

// metric is one query and how its result is shown. The query can contain these placeholders:
//
//	$objects  the matchers for the selected objects
//	$service  the matchers for the Service that has the selected object's name
//	$by       the labels that identify an object
//	$step     the report's step
//	$window   the step, or the shortest range that always has a rate
//	$fine     the resolution at which a step is searched for its peak
type metric struct {
	key, title string
	unit       Unit
	rows       int // the chart's height; 0 for no chart
	color      style
	listed     bool   // tables of objects have the metric too
	limit      string // the name of the metric's limit
	query      string
	// summary, if set, queries the servers' one-minute summaries. Tables use it in place of query, because
	// it is cheap. Charts use it where query has no result, as for a node that is down.
	summary string
}

// The heights of charts.
const (
	tall = 6
	low  = 2
)

// The chart of a metric shows the metrics whose keys have these suffixes.
const (
	requestSuffix = "_request"
	limitSuffix   = "_limit"
)

func (m metric) header() string { return strings.ToUpper(m.key) }

// subject is a group of kinds that have the same metrics.
type subject struct {
	namespaced           bool
	kindLabel, nameLabel string
	metrics              []metric
}

// objectType is a TYPE of the command line.
type objectType struct {
	words   string // the full name and its aliases
	kind    string // empty for all of the subject's kinds
	subject subject
}

func types() []objectType {
	nodes := subject{nameLabel: "node", metrics: nodeMetrics()}
	pods := subject{namespaced: true, nameLabel: "pod", metrics: podMetrics()}
	workloads := subject{namespaced: true, kindLabel: "workload_kind", nameLabel: "workload", metrics: workloadMetrics()}
	routes := subject{namespaced: true, kindLabel: "kind", nameLabel: "name", metrics: routeMetrics()}
	services := subject{namespaced: true, nameLabel: "service", metrics: routeMetrics()}
	volumes := subject{namespaced: true, nameLabel: "persistentvolumeclaim", metrics: volumeMetrics()}
	return []objectType{
		{"nodes node no", "Node", nodes},
		{"pods pod po", "Pod", pods},
		{"workloads workload", "", workloads},
		{"deployments deployment deploy", "Deployment", workloads},
		{"statefulsets statefulset sts", "StatefulSet", workloads},
		{"daemonsets daemonset ds", "DaemonSet", workloads},
		{"cronjobs cronjob cj", "CronJob", workloads},
		{"jobs job", "Job", workloads},
		{"routes route", "", routes},
		{"ingresses ingress ing", "Ingress", routes},
		{"httproutes httproute", "HTTPRoute", routes},
		{"grpcroutes grpcroute", "GRPCRoute", routes},
		{"services service svc", "Service", services},
		{"pvcs pvc persistentvolumeclaims persistentvolumeclaim volumes", "PersistentVolumeClaim", volumes},
	}
}

func rate(selector string) string { return "sum by ($by) (rate(" + selector + "[$window]))" }

// peak is the highest sum of gauges in each step. The peaks of single pods would add up to too much where one pod
// replaces another. The second operand covers the samples after the last point of the subquery.
func peak(selector string) string {
	return fmt.Sprintf("max_over_time(sum by ($by) (max_over_time(%s[$fine]) or %[1]s)[$step:$fine]) or sum by ($by) (%[1]s)", selector)
}

// summarized aggregates a summary over each step. A step of one minute can fall between two samples.
func summarized(function, name string) string {
	return fmt.Sprintf("max by ($by) (%s_over_time(%s{$objects}[$window]) or %[2]s{$objects})", function, name)
}

func networkMetrics(format string) []metric {
	return []metric{
		{key: "received", title: "Network received", unit: BytesPerSecond, rows: low, color: blue, query: rate(fmt.Sprintf(format, "receive"))},
		{key: "sent", title: "Network sent", unit: BytesPerSecond, rows: low, color: blue, query: rate(fmt.Sprintf(format, "transmit"))},
	}
}

func nodeMetrics() []metric {
	return append([]metric{
		{key: "cpu", title: "CPU", unit: Cores, rows: tall, color: cyan, listed: true, limit: "capacity", query: rate(`node_cpu_seconds_total{$objects, mode!~"idle|iowait|steal"}`),
			summary: summarized("avg", "muster_node_cpu_usage_cores")},
		{key: "cpu" + limitSuffix, title: "Cores", unit: Cores, listed: true, query: `count by ($by) (node_cpu_seconds_total{$objects, mode="idle"})`,
			summary: summarized("max", "muster_node_cpu_cores")},
		{key: "memory", title: "Memory", unit: Bytes, rows: tall, color: magenta, listed: true, limit: "capacity", query: `max by ($by) (max_over_time(node_memory_MemTotal_bytes{$objects}[$window]) - min_over_time(node_memory_MemAvailable_bytes{$objects}[$window]))`,
			summary: summarized("max", "muster_node_memory_used_bytes")},
		{key: "memory" + limitSuffix, title: "Total", unit: Bytes, listed: true, query: `max by ($by) (node_memory_MemTotal_bytes{$objects})`,
			summary: summarized("max", "muster_node_memory_total_bytes")},
		{key: "pods", title: "Running pods", unit: Count, rows: low, color: green, query: peak(`kube_pod_status_phase{$objects, phase="Running"}`)},
	}, networkMetrics(`node_network_%s_bytes_total{$objects, device!~"muster.*"}`)...)
}

const memory = `container_memory_working_set_bytes{$objects, container!=""}`

func podMetrics() []metric {
	const restarts = `kube_pod_container_status_restarts_total{$objects}`
	requests := func(resource string) string {
		return `sum by ($by) (kube_pod_container_resource_requests{$objects, resource="` + resource + `"} or kube_pod_init_container_resource_requests{$objects, resource="` + resource + `"})`
	}
	// The sum of the limits is a limit only if every running container has a limit.
	limits := func(resource string) string {
		each := `(kube_pod_container_resource_limits{$objects, resource="` + resource + `"} or kube_pod_init_container_resource_limits{$objects, resource="` + resource + `"})`
		return `sum by ($by) (` + each + `) unless on ($by) (` + memory + ` unless on (pod, container) ` + each + `)`
	}
	metrics := append([]metric{
		{key: "cpu", title: "CPU", unit: Cores, rows: tall, color: cyan, listed: true, limit: "limit", query: rate(`container_cpu_usage_seconds_total{$objects, container!=""}`)},
		{key: "cpu" + requestSuffix, unit: Cores, query: requests("cpu")},
		{key: "cpu" + limitSuffix, unit: Cores, query: limits("cpu")},
		{key: "memory", title: "Memory", unit: Bytes, rows: tall, color: magenta, listed: true, limit: "limit", query: `sum by ($by) (max_over_time(` + memory + `[$window]))`},
		{key: "memory" + requestSuffix, unit: Bytes, query: requests("memory")},
		{key: "memory" + limitSuffix, unit: Bytes, query: limits("memory")},
	}, networkMetrics(`container_network_%s_bytes_total{$objects}`)...)
	// increase() would extrapolate to fractions of a restart.
	return append(metrics, metric{key: "restarts", title: "Restarts", unit: Events, rows: 1, color: yellow, listed: true,
		query: `sum by ($by) (clamp_min(last_over_time(` + restarts + `[$window]) - (` + restarts + ` offset $step or min_over_time(` + restarts + `[$step])), 0))`})
}

func workloadMetrics() []metric {
	summaries := map[string]string{
		"cpu":    summarized("avg", "muster_workload_cpu_usage_cores"),
		"memory": summarized("max", "muster_workload_memory_working_set_bytes"),
	}
	metrics := podMetrics()
	for i, m := range metrics {
		metrics[i].summary = summaries[m.key]
		if m.key == "memory" {
			metrics[i].query = peak(memory)
		}
	}
	return append(metrics,
		metric{key: "pods", title: "Ready pods", unit: Count, rows: low, color: green, query: `sum(kube_pod_status_ready{$objects, condition="true"})`},
		metric{key: "requests", title: "Ingress requests to the Service", unit: PerSecond, rows: low, color: green, query: `sum(rate(muster_ingress_requests_total{$service}[$window]))`})
}

func routeMetrics() []metric {
	return []metric{
		{key: "requests", title: "Requests", unit: PerSecond, rows: tall, color: green, listed: true, query: rate(`muster_ingress_requests_total{$objects}`)},
		{key: "errors", title: "Responses with status 5xx", unit: PerSecond, rows: low, color: red, listed: true, query: rate(`muster_ingress_requests_total{$objects, code=~"5.."}`)},
		{key: "latency", title: "Latency, 95th percentile", unit: Seconds, rows: tall, color: yellow, query: `histogram_quantile(0.95, sum by (le) (rate(muster_ingress_request_duration_seconds_bucket{$objects}[$window])))`},
		{key: "sent", title: "Sent to clients", unit: BytesPerSecond, rows: low, color: blue, query: rate(`muster_ingress_sent_bytes_total{$objects}`)},
	}
}

// volumeMetrics use max, because several nodes can mount the same volume.
func volumeMetrics() []metric {
	return []metric{
		{key: "used", title: "Used", unit: Bytes, rows: tall, color: magenta, listed: true, limit: "capacity", query: `max by ($by) (max_over_time(kubelet_volume_stats_used_bytes{$objects}[$window]))`},
		{key: "used" + limitSuffix, title: "Capacity", unit: Bytes, listed: true, query: `max by ($by) (kubelet_volume_stats_capacity_bytes{$objects})`},
	}
}
