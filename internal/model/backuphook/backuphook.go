// Package backuphook reads and writes Velero's pod annotations, which name commands to run before and after a capture of
// the pod's volumes. See https://velero.io/docs/latest/backup-hooks/.
package backuphook

import (
	"cmp"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
)

// DefaultTimeout is Velero's limit for a hook without a valid timeout.
const DefaultTimeout = 30 * time.Second

// Domain is a part of every annotation's name.
const Domain = "hook.backup.velero.io"

// HasRestoreHook reports whether a pod has a command that Velero would run after a restore. Muster does not run it.
func HasRestoreHook(pod *corev1.Pod) bool {
	return pod.Annotations["post.hook.restore.velero.io/command"] != "" || pod.Annotations["init.hook.restore.velero.io/container-image"] != ""
}

// Phase says when a hook runs.
type Phase string

// The phases.
const (
	Pre  Phase = "pre"
	Post Phase = "post"
)

// Key returns the name of one of the phase's annotations.
func (p Phase) Key(field string) string { return string(p) + "." + Domain + "/" + field }

// Hook is a command in a container. No shell interprets it.
type Hook struct {
	Container string
	Command   []string
	Timeout   time.Duration
	// Continue is true if the command's failure does not fail the capture.
	Continue bool
}

// Of returns a pod's hook. Like Velero, it uses the default in place of an invalid value.
func Of(pod *corev1.Pod, phase Phase) (_ Hook, ok bool) {
	command := pod.Annotations[phase.Key("command")]
	if command == "" || len(pod.Spec.Containers) == 0 {
		return Hook{}, false
	}
	hook := Hook{
		Container: cmp.Or(pod.Annotations[phase.Key("container")], pod.Spec.Containers[0].Name),
		Timeout:   DefaultTimeout,
		Continue:  pod.Annotations[phase.Key("on-error")] == "Continue",
	}
	if bounded.UnmarshalJSON([]byte(command), &hook.Command) != nil || len(hook.Command) == 0 {
		hook.Command = []string{command}
	}
	if timeout, err := time.ParseDuration(pod.Annotations[phase.Key("timeout")]); err == nil && timeout > 0 {
		hook.Timeout = timeout
	}
	return hook, true
}
