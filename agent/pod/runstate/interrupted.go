package runstate

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// interruptedExitCode is the exit code of a process that does not handle SIGTERM.
const interruptedExitCode = 128 + int(unix.SIGTERM)

func (s Scope) interruptedPath(id string) string { return filepath.Join(s.Dir, "interrupted", id) }

// MarkInterrupted records that the agent is about to stop an instance, if exit code 0 would make it look completed. Many
// servers exit with 0 on SIGTERM, and dockercompat.KeepCompleted would keep them stopped. pod may be nil.
func (s Scope) MarkInterrupted(pod *corev1.Pod, instance runtime.Container) {
	c := podspec.Container(pod, instance.Name)
	if c == nil || pod.DeletionTimestamp != nil || !dockercompat.Enabled(pod.Annotations, dockercompat.KeepCompleted) {
		return
	}
	if podspec.RunsAgain(&pod.Spec, c, 0) {
		return
	}
	marker := s.interruptedPath(instance.ID)
	if err := errors.Join(os.MkdirAll(filepath.Dir(marker), 0o750), os.WriteFile(marker, nil, 0o600)); err != nil {
		s.Log.Warn("recording the stop of a container failed; it will not restart if it exits with code 0", "container", c.Name, "error", err)
	}
}

// ForgetInterrupted removes the record of MarkInterrupted, if there is one.
func (s Scope) ForgetInterrupted(id string) { _ = os.Remove(s.interruptedPath(id)) }

// failInterrupted replaces the exit code 0 of the instances that MarkInterrupted has recorded.
func (t *Tracker) failInterrupted() {
	for i := range t.Containers {
		c := &t.Containers[i]
		if c.State != runtime.Exited || c.ExitCode != 0 {
			continue
		}
		if _, err := os.Stat(t.interruptedPath(c.ID)); err == nil {
			c.ExitCode = interruptedExitCode
		}
	}
}
