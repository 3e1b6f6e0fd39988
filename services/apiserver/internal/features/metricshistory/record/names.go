package record

import (
	"slices"
	"strings"
)

// Placement is the metric that counts each workload's pods on each node. It tells queries which nodes to
// contact.
const Placement = "muster_workload_pods"

// ByServers reports whether servers record series with the metric name.
func ByServers(name string) bool {
	_, ok := processMetrics[name]
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		_, histogram := processMetrics[strings.TrimSuffix(name, suffix)]
		ok = ok || histogram
	}
	return ok || name == "up" || strings.HasPrefix(name, "kube_pod_") || OnlyByServers(name)
}

// OnlyByServers reports whether the metric name is reserved for servers.
func OnlyByServers(name string) bool {
	return !strings.HasPrefix(name, "kube_pod_") && slices.ContainsFunc([]string{
		"kube_", "apiserver_", "muster_workload_", "muster_node_", "muster_route_",
		"muster_raft_", "muster_state_", "muster_gossip_", "muster_backup_", "muster_certificate_",
	}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// ControlPlaneJob reports whether the value of a job label is that of a control plane component.
func ControlPlaneJob(job string) bool {
	for _, known := range jobs {
		if job == known {
			return true
		}
	}
	return false
}
