package runstate

import (
	"log/slog"
	"path/filepath"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/secrets"
)

// Scope is what all parts of a pod's worker know about the pod. It never changes.
type Scope struct {
	UID string
	// Dir is the pod's directory.
	Dir string
	Log *slog.Logger
	// Secrets has the values that Log and Event redact.
	Secrets *secrets.Set
	// Event records an event on the pod. It ignores a nil pod, such as an orphan.
	Event func(pod *corev1.Pod, eventType, reason, format string, args ...any)
}

// VolumesDir returns the directory of the pod's ephemeral volumes.
func (s Scope) VolumesDir() string { return filepath.Join(s.Dir, "volumes") }

// MessagePath returns the termination message file of a container instance.
func (s Scope) MessagePath(container string, attempt int) string {
	return filepath.Join(s.Dir, "messages", container, strconv.Itoa(attempt))
}

// KeptImageVolumesDir returns the directory of the image's VOLUMEs that all instances of a container use.
func (s Scope) KeptImageVolumesDir(container string) string {
	return filepath.Join(s.Dir, "image-volumes", container, "kept")
}

// ImageVolumesDir returns the directory of the image's VOLUMEs for a container instance.
func (s Scope) ImageVolumesDir(container string, attempt int) string {
	return filepath.Join(s.Dir, "image-volumes", container, strconv.Itoa(attempt))
}
