package dockercompat

import "reflect"

// Annotations that need feature level 6.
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

// Level6Options are the options that need feature level 6.
type Level6Options struct {
	// Tmpfs maps paths in the container to mount options, such as "size=64m,mode=1777". Each path gets an empty tmpfs
	// whenever the container starts.
	Tmpfs map[string]string `json:"tmpfs,omitempty"`
	// SeededFiles maps the mount paths of writable files to the secret volumes that have their sources.
	SeededFiles map[string]string `json:"seededFiles,omitempty"`
}

// NeedsLevel6 reports whether any container has Level6Options.
func NeedsLevel6(annotations map[string]string) bool {
	all, _ := DecodeOptions(annotations) // No container starts with invalid options.
	for _, options := range all {
		if !reflect.ValueOf(options.Level6Options).IsZero() {
			return true
		}
	}
	return false
}
