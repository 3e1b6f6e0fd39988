package main

import "fmt"

// Grafana's names of units.
const (
	unitNumber   = "short"
	unitCores    = "suffix: cores"
	unitBytes    = "bytes"
	unitByteRate = "binBps"
	unitRatio    = "percentunit"
	unitRequests = "reqps"
	unitRate     = "ops"
	unitSeconds  = "s"
)

// dashboards use only series and labels that both the metrics history and ../prometheus.yml provide. For
// example, scraped container series have no label workload, and scraped status codes are not classes.
func dashboards() []dashboard {
	return []dashboard{cluster(), nodes(), workloads(), ingress(), controlPlane()}
}

// rate sums the rates of counters by labels, which can be empty.
func rate(by, selector string) string {
	return fmt.Sprintf("sum by (%s) (rate(%s[$__rate_interval]))", by, selector)
}

func quantile(q float64, by, buckets string) string {
	return fmt.Sprintf("histogram_quantile(%v, %s)", q, rate(by, buckets))
}

// cluster mostly uses the servers' summaries, which are cheap for any period and any number of pods.
func cluster() dashboard {
	const workload = "{{namespace}}/{{workload}}"
	return dashboard{title: "Cluster", rows: [][]panel{{
		stat("Nodes", unitNumber, `count(kube_node_info)`),
		stat("Nodes not ready", unitNumber, `count(kube_node_status_condition{condition="Ready", status="true"} == 0) or vector(0)`).thresholds(1, 1),
		stat("Running pods", unitNumber, `sum(kube_pod_status_phase{phase="Running"}) or vector(0)`),
		stat("Pending pods", unitNumber, `sum(kube_pod_status_phase{phase="Pending"}) or vector(0)`).thresholds(1, 10),
		stat("CPU used", unitRatio, `sum(muster_node_cpu_usage_cores) / sum(muster_node_cpu_cores)`).thresholds(0.8, 0.95),
		stat("CPU requested", unitRatio, requested("cpu")).thresholds(0.8, 0.95),
		stat("Memory used", unitRatio, `sum(muster_node_memory_used_bytes) / sum(muster_node_memory_total_bytes)`).thresholds(0.8, 0.9),
		stat("Memory requested", unitRatio, requested("memory")).thresholds(0.8, 0.95),
	}, {
		stack("CPU by node", unitCores, query{"{{node}}", `sum by (node) (muster_node_cpu_usage_cores)`}, query{"Capacity", `sum(muster_node_cpu_cores)`}),
		stack("Memory by node", unitBytes, query{"{{node}}", `sum by (node) (muster_node_memory_used_bytes)`}, query{"Capacity", `sum(muster_node_memory_total_bytes)`}),
	}, {
		stack("CPU by namespace", unitCores, query{"{{namespace}}", `sum by (namespace) (muster_workload_cpu_usage_cores)`}),
		stack("Memory by namespace", unitBytes, query{"{{namespace}}", `sum by (namespace) (muster_workload_memory_working_set_bytes)`}),
	}, {
		lines("Top workloads by CPU", unitCores, query{workload, `topk(10, sum by (namespace, workload) (muster_workload_cpu_usage_cores))`}),
		lines("Top workloads by memory", unitBytes, query{workload, `topk(10, sum by (namespace, workload) (muster_workload_memory_working_set_bytes))`}),
	}, {
		lines("Pod network", unitByteRate,
			query{"received", `sum(muster_workload_network_receive_bytes_per_second)`}, query{"sent", `sum(muster_workload_network_transmit_bytes_per_second)`}),
		lines("Ingress requests", unitRequests, query{"all", `sum(muster_route_requests_per_second)`}, query{"5xx", `sum(muster_route_errors_per_second)`}),
	}}}
}

func requested(resource string) string {
	return fmt.Sprintf(`(sum(kube_pod_container_resource_requests{resource=%q}) or vector(0)) / sum(kube_node_status_allocatable{resource=%[1]q})`, resource)
}

func nodes() dashboard {
	const node, devices = `{node=~"$node"}`, `{node=~"$node", device!~"muster.*"}`
	cores := `count by (node) (node_cpu_seconds_total{node=~"$node", mode="idle"})`
	return dashboard{title: "Nodes", variables: []variable{{label: "node", series: "kube_node_info"}}, rows: [][]panel{{
		stat("Ready", unitNumber, `sum(kube_node_status_condition{node=~"$node", condition="Ready", status="true"})`),
		stat("Under pressure", unitNumber, `sum(max by (node) (kube_node_status_condition{node=~"$node", condition=~".+Pressure", status="true"}))`).thresholds(1, 1),
		stat("Cordoned", unitNumber, `sum(kube_node_spec_unschedulable`+node+`)`),
		stat("Cores", unitNumber, `sum(kube_node_status_capacity{node=~"$node", resource="cpu"})`),
		stat("Memory", unitBytes, `sum(kube_node_status_capacity{node=~"$node", resource="memory"})`),
		stat("Shortest uptime", unitSeconds, `time() - max(node_boot_time_seconds`+node+`)`),
	}, {
		lines("CPU used", unitRatio, query{"{{node}}", rate("node", `node_cpu_seconds_total{node=~"$node", mode!~"idle|iowait|steal"}`) + " / " + cores}),
		lines("Memory used", unitRatio, query{"{{node}}", `max by (node) (1 - node_memory_MemAvailable_bytes` + node + ` / node_memory_MemTotal_bytes` + node + `)`}),
	}, {
		stack("CPU by mode", unitCores, query{"{{mode}}", rate("mode", `node_cpu_seconds_total{node=~"$node", mode!="idle"}`)}),
		lines("Load per core", unitNumber, query{"{{node}}", `max by (node) (node_load1` + node + `) / ` + cores}).
			described("The one-minute load average for each core. Above 1, processes wait for a CPU or a disk."),
	}, {
		lines("Filesystem used", unitRatio, query{"{{node}} {{mountpoint}}", `max by (node, mountpoint) (1 - node_filesystem_avail_bytes` + node + ` / node_filesystem_size_bytes` + node + `)`}),
		lines("Running pods", unitNumber, query{"{{node}}", `sum by (node) (kube_pod_status_phase{node=~"$node", phase="Running"})`}),
	}, {
		lines("Network received", unitByteRate, query{"{{node}}", rate("node", "node_network_receive_bytes_total"+devices)}),
		lines("Network sent", unitByteRate, query{"{{node}}", rate("node", "node_network_transmit_bytes_total"+devices)}),
	}}}
}

// workloads needs access to only one namespace.
func workloads() dashboard {
	const (
		summary    = "muster_workload_memory_working_set_bytes"
		namespace  = `namespace="$namespace"`
		selected   = namespace + `, workload=~"$workload"`
		containers = `{` + namespace + `, container!=""}`
		ofSelected = ` and on (pod) kube_pod_info{` + selected + `}`
		memory     = `container_memory_working_set_bytes` + containers
	)
	bound := func(kind, resource string) string {
		return fmt.Sprintf(`kube_pod_container_resource_%s{%s, resource=%q}`, kind, selected, resource)
	}
	requests := func(resource string) query { return query{"Request", "sum(" + bound("requests", resource) + ")"} }
	variables := []variable{{label: "namespace", series: summary, single: true}, {label: "workload", series: summary + "{" + namespace + "}"}}
	return dashboard{title: "Workloads", variables: variables, rows: [][]panel{{
		stat("Ready pods", unitNumber, `sum(kube_pod_status_ready{`+selected+`, condition="true"}) or vector(0)`),
		stat("Pending pods", unitNumber, `sum(kube_pod_status_phase{`+selected+`, phase="Pending"}) or vector(0)`).thresholds(1, 10),
		stat("Restarts in the last hour", unitNumber, `round(sum(increase(kube_pod_container_status_restarts_total{`+selected+`}[1h])))`).thresholds(1, 10),
		stat("Containers last killed for memory", unitNumber, `sum(kube_pod_container_status_last_terminated_reason{`+selected+`, reason="OOMKilled"}) or vector(0)`).thresholds(1, 1),
	}, {
		stack("CPU", unitCores, query{"{{pod}}", rate("pod", "container_cpu_usage_seconds_total"+containers) + ofSelected}, requests("cpu")),
		stack("Memory", unitBytes, query{"{{pod}}", `sum by (pod) (` + memory + `)` + ofSelected}, requests("memory")),
	}, {
		lines("CPU throttling", unitRatio, query{"{{pod}}", rate("pod", "container_cpu_cfs_throttled_periods_total"+containers) + " / " + rate("pod", "container_cpu_cfs_periods_total"+containers) + ofSelected}).
			described("The share of periods in which a container reached its CPU limit. Containers without a limit are omitted."),
		lines("Memory of the limit", unitRatio, query{"{{pod}} {{container}}", `max by (pod, container) (` + memory + `) / max by (pod, container) (` + bound("limits", "memory") + `)`}).
			described("The kernel kills a container near 100%. Containers without a limit are omitted."),
	}, {
		stack("Network received", unitByteRate, query{"{{pod}}", rate("pod", "container_network_receive_bytes_total{"+namespace+"}") + ofSelected}),
		stack("Network sent", unitByteRate, query{"{{pod}}", rate("pod", "container_network_transmit_bytes_total{"+namespace+"}") + ofSelected}),
	}, {
		lines("Ready pods by workload", unitNumber, query{"{{workload}}", `sum by (workload) (kube_pod_status_ready{` + selected + `, condition="true"})`}),
		lines("Restarts", unitNumber, query{"{{workload}}", `round(sum by (workload) (increase(kube_pod_container_status_restarts_total{` + selected + `}[$__rate_interval])))`}),
		lines("PersistentVolumeClaims used", unitRatio, query{"{{persistentvolumeclaim}}",
			`max by (persistentvolumeclaim) (kubelet_volume_stats_used_bytes{` + namespace + `} / kubelet_volume_stats_capacity_bytes{` + namespace + `})`}).
			described("All mounted PersistentVolumeClaims of the namespace."),
	}}}
}

func ingress() dashboard {
	const (
		selected = `namespace=~"$namespace", name=~"$name"`
		requests = `muster_ingress_requests_total{` + selected + `}`
		failed   = `muster_ingress_requests_total{` + selected + `, code=~"5.."}`
		buckets  = `muster_ingress_request_duration_seconds_bucket{` + selected + `}`
		sent     = `muster_ingress_sent_bytes_total{` + selected + `}`
		route    = "namespace, name"
		legend   = "{{namespace}}/{{name}}"
	)
	errorRatio := func(by string) string {
		return fmt.Sprintf("(%s or 0 * %s) / %[2]s", rate(by, failed), rate(by, requests))
	}
	variables := []variable{
		{label: "namespace", series: "muster_route_requests_per_second"},
		{label: "name", series: `muster_route_requests_per_second{namespace=~"$namespace"}`},
	}
	return dashboard{title: "Ingress", variables: variables, rows: [][]panel{{
		stat("Requests", unitRequests, rate("", requests)),
		stat("Responses with status 5xx", unitRatio, errorRatio("")).thresholds(0.01, 0.05),
		stat("Latency, 95th percentile", unitSeconds, quantile(0.95, "le", buckets)),
		stat("Sent to clients", unitByteRate, rate("", sent)),
	}, {
		stack("Requests by route", unitRequests, query{legend, rate(route, requests)}).described("Requests that match no route have no name."),
		stack("Requests by status", unitRequests, query{"{{class}}xx", `sum by (class) (label_replace(` + rate("code", requests) + `, "class", "$1", "code", "(.).."))`}),
	}, {
		lines("Responses with status 5xx by route", unitRatio, query{legend, errorRatio(route)}),
		stack("Failures by reason", unitRequests, query{"{{reason}}", rate("reason", `muster_ingress_errors_total{`+selected+`}`)}).described("Empty until a request fails."),
	}, {
		lines("Latency", unitSeconds, query{"median", quantile(0.5, "le", buckets)}, query{"95th percentile", quantile(0.95, "le", buckets)}, query{"99th percentile", quantile(0.99, "le", buckets)}),
		lines("Latency by route, 95th percentile", unitSeconds, query{legend, quantile(0.95, "le, "+route, buckets)}),
	}, {
		stack("Requests by Service", unitRequests, query{"{{namespace}}/{{service}}", rate("namespace, service", `muster_ingress_requests_total{`+selected+`, service!=""}`)}),
		stack("Sent by route", unitByteRate, query{legend, rate(route, sent)}),
	}}}
}

func controlPlane() dashboard {
	const selected, instance = `job="apiserver", instance=~"$instance"`, "{{instance}}"
	const server = "{" + selected + "}"
	return dashboard{title: "Control plane", variables: []variable{{label: "instance", series: "muster_raft_term"}}, rows: [][]panel{{
		stat("Servers", unitNumber, `max(muster_raft_members)`),
		stat("Servers down", unitNumber, `max(muster_raft_members) - count(muster_raft_members)`).thresholds(1, 1),
		stat("Elections in the last hour", unitNumber, `max(muster_raft_term - min_over_time(muster_raft_term[1h]))`).thresholds(2, 5),
		stat("Stored objects", unitNumber, `sum(max by (resource) (apiserver_storage_objects))`),
		stat("Servers with failing backups", unitNumber, `sum(muster_backup_failing) or vector(0)`).thresholds(1, 1),
		stat("Next server certificate expiry", unitSeconds, `min(muster_certificate_expiration_timestamp_seconds{job="apiserver"}) - time()`),
	}, {
		stack("API requests by verb", unitRequests, query{"{{verb}}", rate("verb", "apiserver_request_total"+server) + " > 0"}),
		stack("API requests by status", unitRequests, query{"{{code}}", rate("code", "apiserver_request_total"+server) + " > 0"}),
		lines("API latency, 99th percentile", unitSeconds, query{"{{verb}}", quantile(0.99, "le, verb", `apiserver_request_duration_seconds_bucket{`+selected+`, verb!~"WATCH|CONNECT"}`) + " >= 0"}),
	}, {
		lines("Transactions", unitRate, query{instance, rate("instance", "muster_state_transactions_total"+server)}),
		stack("Raft leader", unitNumber, query{instance, `max by (instance) (muster_raft_leader` + server + `)`}),
		lines("Raft entries not yet applied", unitNumber, query{instance, `max by (instance) (muster_raft_commit_index` + server + ` - muster_raft_applied_index` + server + `)`}),
	}, {
		lines("CPU", unitCores, query{instance, rate("instance", "process_cpu_seconds_total"+server)}),
		lines("Memory", unitBytes, query{instance, `max by (instance) (process_resident_memory_bytes` + server + `)`}),
		lines("Top resources by objects", unitNumber, query{"{{resource}}", `topk(10, max by (resource) (apiserver_storage_objects` + server + `))`}),
	}, {
		stack("Pods in the scheduler's queues", unitNumber, query{"{{queue}}", `sum by (queue) (scheduler_pending_pods)`}),
		lines("Scheduling attempts", unitRate, query{"{{result}}", rate("result", "scheduler_schedule_attempts_total")}),
		lines("Top controllers by work", unitRate, query{"{{name}}", "topk(10, " + rate("name", `workqueue_adds_total{job="kube-controller-manager"}`) + ")"}),
	}}}
}
