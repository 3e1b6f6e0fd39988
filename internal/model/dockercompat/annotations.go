// Package dockercompat defines the annotations that give pods and Services behaviour of Docker that Kubernetes lacks.
// `muster compose` sets them, and any manifest may.
package dockercompat

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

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

// Annotations of workloads, Services and Secrets.
const (
	// ReplicaName is on a workload. Its pods get the label Replica, and the hostname VALUE-NUMBER.
	ReplicaName = "muster.io/replica-name"
	// ReplicaHostnames is on a workload with ReplicaName. Its comma-separated hostnames replace those of the first replicas.
	ReplicaHostnames = "muster.io/replica-hostnames"
	// SourceAddress is "true" on a Service whose pods connect from its cluster IP to the pods of other such Services.
	SourceAddress = "muster.io/source-address"
	// LiveFiles is on a Secret whose changes reach the files of running containers. It lists the files.
	LiveFiles = "muster.io/live-files"
)

// Replica is the label with a pod's number, from 1, among the pods of a workload with ReplicaName.
const Replica = "muster.io/replica"

// Healthy is the condition of a pod that has Options.Healthcheck. It is absent if no container has a check, and Unknown
// until every check has passed or one has used up its retries. If it is False, its message has the check's last output.
const Healthy corev1.PodConditionType = "muster.io/Healthy"

// Enabled reports whether AllPorts, NotReadyFallback or KeepCompleted is "true".
func Enabled(annotations map[string]string, key string) bool { return annotations[key] == "true" }

// MaxNames is the number of names that DNSAliases and HostNames may have.
const MaxNames = 100

// Names returns the distinct names in DNSAliases, in lower case, or in HostNames, whose case matters to musl. It omits
// what validation rejects, because an older version may have stored any value.
func Names(annotations map[string]string, key string) (names []string) {
	for name := range strings.SplitSeq(annotations[key], ",") {
		if len(names) == MaxNames {
			break
		}
		name = strings.TrimSpace(name)
		if key == DNSAliases {
			name = strings.ToLower(name)
		}
		if name != "" && CheckName(name) == nil && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

var dnsLabel = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// CheckName returns why DNSAliases and HostNames cannot have a name.
func CheckName(name string) error {
	const maxName, maxLabel = 253, 63
	if len(name) > maxName {
		return fmt.Errorf("must have at most %d characters", maxName)
	}
	for label := range strings.SplitSeq(name, ".") {
		if !dnsLabel.MatchString(label) {
			return errors.New("must consist of letters, digits, '-' and '_', with single dots between them")
		}
		if len(label) > maxLabel {
			return fmt.Errorf("must have at most %d characters between two dots", maxLabel)
		}
	}
	return nil
}
