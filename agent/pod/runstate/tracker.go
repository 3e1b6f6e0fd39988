package runstate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/restart"
)

// Tracker keeps a pod's State. Only Snapshot is safe for concurrent use.
type Tracker struct {
	Scope
	Runtime runtime.Sandboxes
	State

	snapshot atomic.Pointer[runtime.Pod]
}

// Refresh reads the pod's state from the runtime.
func (t *Tracker) Refresh(ctx context.Context) error {
	pod, err := t.Runtime.Pod(ctx, t.UID)
	if errors.Is(err, runtime.ErrNotFound) {
		pod = runtime.Pod{}
	} else if err != nil {
		return err
	}
	t.Sandbox, t.Containers, t.Found = pod.Sandbox, pod.Containers, err == nil
	t.snapshot.Store(&runtime.Pod{Sandbox: pod.Sandbox, Containers: slices.Clone(pod.Containers)})
	if err := t.loadRequests(); err != nil {
		return err
	}
	t.failInterrupted()
	t.addMissing()
	return t.addPendingRestarts()
}

// Snapshot returns the runtime's last response, or nil.
func (t *Tracker) Snapshot() *runtime.Pod { return t.snapshot.Load() }

// missingContainer is a container that the pod's status reports as started, and that the runtime
// has no record of: containerd's state was lost, or the status comes from a restored backup.
type missingContainer struct {
	runtime.Container
	// state is what the pod's status keeps reporting about it.
	state corev1.ContainerStateTerminated
}

// FindMissing records the containers that status reports as started, and that the runtime has lost. From then on they
// count as exited, so the restart policy decides whether they run again, and restart counts continue.
func (t *Tracker) FindMissing(spec *corev1.PodSpec, status *corev1.PodStatus) {
	known := t.Latest()
	restartsAlways := spec.RestartPolicy == corev1.RestartPolicyAlways && !restart.Customized(spec)
	for _, s := range slices.Concat(status.InitContainerStatuses, status.ContainerStatuses, status.EphemeralContainerStatuses) {
		c, started := missingFrom(&s, time.Now())
		// Without its own records, the runtime reports a container that has exited as never started.
		k, ok := known[s.Name]
		forgotten := k.State == runtime.Created && k.ID == c.ID && !restartsAlways
		if started && (!ok || forgotten) {
			t.Log.Warn("container not found in the runtime; treating it as terminated", "container", s.Name)
			t.missing = append(t.missing, c)
		}
	}
	t.addMissing()
}

// missingFrom reconstructs a container from its status. It returns false if the container never
// started.
func missingFrom(s *corev1.ContainerStatus, now time.Time) (missingContainer, bool) {
	state := cmp.Or(s.State.Terminated, s.LastTerminationState.Terminated)
	if running := s.State.Running; running != nil {
		state = &corev1.ContainerStateTerminated{ // The reason and the exit code are kubelet's.
			Reason: "ContainerStatusUnknown", ExitCode: 137, ContainerID: s.ContainerID,
			Message:   "The container was running, but the container runtime has no record of it",
			StartedAt: running.StartedAt, FinishedAt: Stamp(now),
		}
	}
	if state == nil {
		return missingContainer{}, false
	}
	_, id, _ := strings.Cut(state.ContainerID, "://")
	return missingContainer{state: *state,
		ID: id, Name: s.Name, Attempt: int(s.RestartCount), ImageRef: s.Image, ImageID: s.ImageID,
		State: runtime.Exited, ExitCode: int(state.ExitCode), FinishedAt: state.FinishedAt.Time,
		Former: true, Lost: s.State.Running != nil}, true
}

// addMissing adds the missing containers to what the runtime reported, while they are the current or the previous instance.
func (t *Tracker) addMissing() {
	latest := t.Latest()
	t.missing = slices.DeleteFunc(t.missing, func(c missingContainer) bool { return latest[c.Name].Attempt > c.Attempt+1 })
	for _, c := range t.missing {
		others := slices.DeleteFunc(t.Containers, func(k runtime.Container) bool { return k.Name == c.Name && k.Attempt == c.Attempt })
		t.Containers = append(others, c.Container)
	}
}

func (t *Tracker) restartsPath() string { return filepath.Join(t.Dir, "restarts.json") }

// SaveRestarts records the next attempt of each container that must start again. Call it before any container is
// stopped, so that no agent mistakes those exits for the pod's end or for another trigger.
func (t *Tracker) SaveRestarts(pending map[string]int) error {
	if len(pending) == 0 {
		return os.Remove(t.restartsPath())
	}
	b, err := json.Marshal(pending)
	if err != nil {
		return err
	}
	if err := durable.ReplaceFileNoSync(t.restartsPath(), b, 0o600); err != nil {
		return fmt.Errorf("record restart of all containers: %w", err)
	}
	return nil
}

// addPendingRestarts adds a placeholder instance for each pending restart. It looks like a container that was created
// but never started, so the pod starts from its first init container.
func (t *Tracker) addPendingRestarts() error {
	b, err := os.ReadFile(t.restartsPath())
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var pending map[string]int
	_ = json.Unmarshal(b, &pending) // A power loss can truncate the file. It is then removed below.
	recorded, latest := len(pending), t.Latest()
	maps.DeleteFunc(pending, func(name string, attempt int) bool { return latest[name].Attempt >= attempt })
	for name, attempt := range pending {
		t.Containers = append(t.Containers, runtime.Container{Name: name, Attempt: attempt, State: runtime.Created})
	}
	if len(pending) == 0 || len(pending) < recorded {
		// If this fails, as on a full disk, the same entries are dropped again next time.
		_ = t.SaveRestarts(pending)
	}
	return nil
}
