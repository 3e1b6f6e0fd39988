// Package metakey lists every name in Muster's domains that appears in API objects. The API server uses the table
// to warn about annotations and labels of muster.io without an effect, and the reference page is generated from it.
package metakey

import (
	"slices"
	"sync"
)

// Form is how a name is used.
type Form string

// The forms. Only annotations and labels are checked.
const (
	Annotation Form = "annotation"
	Label      Form = "label"
	Finalizer  Form = "finalizer"
	Condition  Form = "condition"
	// Value is a name in a field, such as a provisioner or a Secret's type.
	Value Form = "value"
)

// Key describes one use of a name.
type Key struct {
	Name string
	Form Form
	// On lists the kinds on which the key has an effect, as Kind.group. A template counts as the kind that it creates.
	// If On is nil, the key can be on any kind.
	On []string
	// Internal keys are written by Muster's components and commands, and do not belong in manifests.
	Internal bool
	// Values and Meaning are Markdown. Page is a link, relative to the directory docs.
	Values, Meaning, Page string
	// Requires is an annotation that must be present, and not "false", for the key to have an effect.
	Requires string
	// Parameter is the StorageClass parameter that sets the key on new volumes.
	Parameter string
}

// Keys returns the table. The caller must not modify it.
var Keys = sync.OnceValue(func() []Key {
	return slices.Concat(workloadKeys(), volumeKeys(), networkKeys(), dockerKeys(), internalKeys(), otherNames(), commandKeys())
})

// The kinds that have keys.
var (
	claim       = []string{"PersistentVolumeClaim"}
	content     = []string{"VolumeSnapshotContent.snapshot.storage.k8s.io"}
	deployment  = []string{"Deployment.apps"}
	ingress     = []string{"Ingress.networking.k8s.io"}
	lease       = []string{"Lease.coordination.k8s.io"}
	listeners   = append(ingress[:1:1], "Gateway.gateway.networking.k8s.io", "ListenerSet.gateway.networking.k8s.io")
	namespace   = []string{"Namespace"}
	node        = []string{"Node"}
	pod         = []string{"Pod"}
	revisions   = []string{"ReplicaSet.apps", "ControllerRevision.apps"}
	secret      = []string{"Secret"}
	service     = []string{"Service"}
	slice       = []string{"EndpointSlice.discovery.k8s.io"}
	snapshot    = []string{"VolumeSnapshot.snapshot.storage.k8s.io"}
	volume      = []string{"PersistentVolume"}
	workloads   = []string{"Deployment.apps", "DaemonSet.apps", "StatefulSet.apps"}
	attachments = append(lease[:1:1], "VolumeAttachment.storage.k8s.io")
)

func annotation(name string, on []string, values, meaning, page string) Key {
	return Key{Name: name, Form: Annotation, On: on, Values: values, Meaning: meaning, Page: page}
}

func (k Key) asLabel() Key             { k.Form = Label; return k }
func (k Key) requires(name string) Key { k.Requires = name; return k }
func (k Key) from(parameter string) Key {
	k.Parameter = parameter
	return k
}

func workloadKeys() []Key {
	const page = "reference/rollout-annotations.md#annotations"
	return []Key{
		annotation("muster.io/rollout", workloads, "`rolling`, `canary` or `blue-green`", "Check rollouts", "how-to/rollouts.md"),
		annotation("muster.io/rollout-on-failure", workloads, "`rollback` or `halt`", "What a failed check does", page),
		annotation("muster.io/rollout-steps", deployment, "Such as `10% 1m, 50% manual`", "The steps of a canary", page),
		annotation("muster.io/rollout-observe", workloads, "A duration, or `manual`", "How long new pods are checked", page),
		annotation("muster.io/rollout-switch-back", deployment, "A duration", "How long blue-green keeps the previous pods", page),
		annotation("muster.io/rollout-preview-header", deployment, "`NAME=VALUE`", "A header that selects the new pods", page),
		annotation("muster.io/rollout-preview-cookie", deployment, "`NAME=VALUE`", "A cookie that selects the new pods", page),
		annotation("muster.io/rollout-preview-host", deployment, "A hostname", "A hostname that selects the new pods", page),
		annotation("muster.io/rollout-max-restarts", workloads, "A number", "The limit on restarts", page),
		annotation("muster.io/rollout-ready-timeout", workloads, "A duration", "How long a new pod may be unready", page),
		annotation("muster.io/rollout-max-latency", deployment, "Such as `p99 500ms`", "The limit on latency", page),
		annotation("muster.io/rollout-query", workloads, "PromQL", "A query that fails the rollout", page),
		annotation("muster.io/restart-on-change", workloads, "`true`, `false`, or ConfigMaps and Secrets",
			"Replace pods when their configuration changes", "how-to/restart-on-change.md"),
		annotation("muster.io/sleep-after", pod, "A duration", "Stop the containers while the pod is idle", "how-to/sleep.md"),
		annotation("muster.io/record-metrics", pod, "Metric names", "Record the pod's metrics", "how-to/autoscaling.md#chart-a-metric-of-your-pods"),
		annotation("muster.io/large-pods-limit", namespace, "A quantity, such as `1Gi`", "The memory that large pods may take on a server",
			"reference/api-limits.md#large-pods"),
		annotation("muster.io/prune", nil, "`disabled`", "Keep the object when its manifest is removed", "how-to/apply-manifests.md#keep-an-object"),
		annotation("muster.io/capture-on-update", nil, "`auto`, `always` or `never`", "Capture the application's volumes before an update",
			"reference/applications.md#the-restore-point-before-an-update"),
		annotation("muster.io/alert-rules", []string{"ConfigMap", "PrometheusRule.monitoring.coreos.com"}, "`true` or `false`",
			"Evaluate the object's alerting rules", "how-to/alerts.md#add-custom-rules").asLabel(),
	}
}

func volumeKeys() []Key {
	const standby, page = "muster.io/standby", "how-to/volume-standby.md"
	return []Key{
		annotation("muster.io/backup", volume, "`true` or `false`", "Include the volume in backups",
			"how-to/volume-backups.md#exclude-a-volume").from("backup"),
		annotation("muster.io/trash-days", volume, "0 to 365", "The days for which deleted data stays in the trash",
			"reference/volumes.md#trash-retention").from("trashDays"),
		annotation(standby, volume, "`true` or `false`", "Reserve capacity for a standby copy, or keep none", page+"#request-a-standby").from("standby"),
		annotation("muster.io/standby-interval", volume, "A duration", "The time between updates of the standby",
			page+"#request-a-standby").from("standbyInterval"),
		annotation("muster.io/failover", volume, "`manual` or `automatic`", "How the standby is promoted",
			page+"#enable-automatic-failover").from("failover").requires(standby),
		annotation("muster.io/move-on-drain", volume, "`true` or `false`", "Move the volume with an evicted pod",
			page+"#drain-a-node-with-its-volumes").from("moveOnDrain"),
		annotation("muster.io/no-standbys", node, "`true`", "Keep no optional standbys on the node, and none while it is cordoned", page+"#turn-standbys-off"),
		annotation("muster.io/snapshot-set", snapshot, "A name", "Take snapshots together", "how-to/volume-snapshots.md#take-a-snapshot").asLabel(),
	}
}

func networkKeys() []Key {
	const checks = "reference/ingress-proxy.md#health-checks"
	return []Key{
		annotation("muster.io/certificate", listeners, "An issuer", "Request an ACME certificate", "how-to/acme-certificates.md"),
		annotation("muster.io/certificate-retry", listeners, "Any new value", "Retry a failed order", "how-to/acme-certificates.md#troubleshoot-an-order"),
		annotation("muster.io/share-hosts-with", ingress, "Namespaces, or `*`", "Share hostnames with other namespaces",
			"how-to/ingress.md#share-a-hostname-between-namespaces"),
		annotation("muster.io/share-backends-with", slices.Concat(service, namespace), "Namespaces, or `*`",
			"Let the routes of other namespaces use backends", "how-to/ingress.md#share-a-backend-with-other-namespaces"),
		annotation("muster.io/request-headers-secret", ingress, "The name of a Secret", "Set or remove request headers",
			"reference/ingress-annotations.md#headers-and-redirects"),
		annotation("muster.io/response-headers", ingress, "A JSON object", "Set or remove response headers",
			"reference/ingress-annotations.md#headers-and-redirects"),
		annotation("muster.io/regex-redirects", ingress, "A JSON list", "Redirect the URLs that match regular expressions",
			"reference/ingress-annotations.md#headers-and-redirects"),
		annotation("muster.io/rate-limits", ingress, "A JSON list", "Limit each client's requests, with any period and burst",
			"reference/ingress-annotations.md#rate-limits-and-sign-in-redirects"),
		annotation("muster.io/auth-redirects", ingress, "`true`", "Return the authentication server's redirects to the client",
			"reference/ingress-annotations.md#rate-limits-and-sign-in-redirects"),
		annotation("muster.io/compression", ingress, "`true` or `false`", "Compress responses", "how-to/ingress.md#compress-responses"),
		annotation("muster.io/health-check-path", service, "A path", "Enable active health checks", checks),
		annotation("muster.io/health-check-interval", service, "A duration", "The time between health checks", checks),
		annotation("muster.io/health-check-timeout", service, "A duration", "The timeout of a health check", checks),
		annotation("muster.io/health-check-host", service, "A hostname", "The `Host` header of a health check", checks),
		annotation("muster.io/health-check-ports", service, "Port names or numbers", "The ports to check", checks),
		annotation("muster.io/ingress", node, "`true` or `false`", "Run the ingress proxies on this node",
			"how-to/ingress.md#run-the-proxies-on-dedicated-nodes").asLabel(),
		annotation("muster.io/rotate-wireguard-key", node, "Any value", "Rotate the node's WireGuard key",
			"how-to/encrypt-pod-network.md#rotate-a-key").requires("muster.io/wireguard-key"),
	}
}

func dockerKeys() []Key {
	const page = "reference/docker-annotations.md"
	numbered := []string{"Deployment.apps", "ReplicaSet.apps", "DaemonSet.apps", "Job.batch"}
	return []Key{
		annotation("muster.io/all-ports", service, "`true` or `false`", "Forward every port of the cluster IP", page+"#services"),
		annotation("muster.io/dns-aliases", service, "DNS names", "Add names for the Service within its namespace", page+"#services"),
		annotation("muster.io/not-ready-fallback", service, "`true` or `false`", "Use running pods while none is ready", page+"#services"),
		annotation("muster.io/published", service, "`true` or `false`", "Serve the ports like host ports on the nodes with a pod", page+"#services"),
		annotation("muster.io/networks", service, "JSON", "Add names for the members of Docker networks", page+"#services"),
		annotation("muster.io/source-address", service, "`true` or `false`", "Connect from the cluster IP", page+"#services"),
		annotation("muster.io/replica-name", numbered, "A name", "Give each pod a number and a stable hostname", page+"#workloads"),
		annotation("muster.io/replica-hostnames", numbered, "Hostnames", "Replace the hostnames of the first replicas",
			page+"#workloads").requires("muster.io/replica-name"),
		written(Label, "muster.io/replica", pod, "The pod's number among the replicas of its workload"),
		annotation("muster.io/live-files", secret, "JSON", "Update the Secret's files in running containers", page+"#secrets"),
		annotation("muster.io/host-names", pod, "DNS names", "Map names to the pod's own IP in `/etc/hosts`", page+"#pods"),
		annotation("muster.io/keep-completed", pod, "`true` or `false`", "Do not replace the pod after it has succeeded", page+"#pods"),
		annotation("muster.io/container-options", pod, "JSON", "Set user names, ulimits, health checks and volume contents", page+"#containers"),
		annotation("muster.io/container-requests", pod, "JSON", "Stop, start or signal one container", page+"#containers"),
	}
}
