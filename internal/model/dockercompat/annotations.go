// Package dockercompat defines the annotations that give pods and Services behaviour of Docker that Kubernetes lacks.
// `muster compose` sets them, and any manifest may. They need feature level 4.
package dockercompat

import corev1 "k8s.io/api/core/v1"

// Annotations of Services.
const (
	// AllPorts is "true" if the cluster IP forwards every port, listed or not, to the same port of an endpoint.
	AllPorts = "muster.io/all-ports"
	// DNSAliases is a comma-separated list of more names for the Service within its namespace. They may have
	// underscores and dots.
	DNSAliases = "muster.io/dns-aliases"
	// NotReadyFallback is "true" if running pods receive traffic while none of the Service's pods is ready.
	NotReadyFallback = "muster.io/not-ready-fallback"
)

// Annotations of pods and pod templates.
const (
	// HostNames is a comma-separated list of names that the pod's /etc/hosts maps to the pod's own IP.
	HostNames = "muster.io/host-names"
	// KeepCompleted is "true" if the pod still counts as an available replica after it has succeeded by itself.
	KeepCompleted = "muster.io/keep-completed"
	// ContainerOptions is a JSON object that maps container names to Options.
	ContainerOptions = "muster.io/container-options"
)

// Healthy is the condition of a pod that has Options.Healthcheck. It is absent if no container has a check, and Unknown
// until every check has passed or one has used up its retries. If it is False, its message has the check's last output.
const Healthy corev1.PodConditionType = "muster.io/Healthy"
