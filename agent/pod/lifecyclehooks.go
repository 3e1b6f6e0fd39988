package pod

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/probe"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/restart"
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/transport/quiet"
)

// markPostStartPending records on disk that a container must run its postStart hook, so that the next agent
// runs the hook if this one is killed first.
func (w *worker) markPostStartPending(c *corev1.Container, attempt int) {
	if c.Lifecycle == nil || c.Lifecycle.PostStart == nil {
		return
	}
	note := w.postStartMarker(c.Name, attempt)
	if err := errors.Join(os.MkdirAll(filepath.Dir(note), 0o750), os.WriteFile(note, nil, 0o600)); err != nil {
		w.Log.Warn("recording a pending postStart hook failed; the hook will not be resumed if the agent restarts", "container", c.Name, "error", err)
	}
}

func (w *worker) postStartMarker(container string, attempt int) string {
	return filepath.Join(w.Dir, "hooks", container, strconv.Itoa(attempt))
}

// resumePostStart runs the hooks that a previous agent did not finish.
func (w *worker) resumePostStart(ctx context.Context, pod *corev1.Pod) error {
	for _, r := range w.state.Containers {
		c := podspec.Container(pod, r.Name)
		if c == nil || r.State != runtime.Running || c.Lifecycle == nil || c.Lifecycle.PostStart == nil {
			continue
		}
		if _, err := os.Stat(w.postStartMarker(r.Name, r.Attempt)); err != nil {
			continue
		}
		if err := w.postStart(ctx, pod, c, r); err != nil {
			return err
		}
	}
	return nil
}

// postStart runs a container's postStart hook. If the hook fails, the container is stopped and its status has
// the error.
func (w *worker) postStart(ctx context.Context, pod *corev1.Pod, c *corev1.Container, r runtime.Container) error {
	if c.Lifecycle == nil || c.Lifecycle.PostStart == nil {
		return nil
	}
	err := w.hook(ctx, pod, c, r.ID, c.Lifecycle.PostStart)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		w.Log.Info("postStart hook failed", "container", c.Name, "error", err)
		// As in Kubernetes, the event omits the error, which may contain secrets.
		w.Event(pod, corev1.EventTypeWarning, "FailedPostStartHook", "PostStartHook failed")
		w.Event(pod, corev1.EventTypeNormal, "Killing", "FailedPostStartHook")
		if err := w.stop(ctx, pod, r, podspec.GracePeriod(pod)); err != nil {
			return err
		}
		if restart.Policy(&pod.Spec, c) == corev1.RestartPolicyAlways {
			w.waits[c.Name] = waiting{"PostStartHookError", cut(err.Error(), maxMessage)}
		}
	}
	if err := os.Remove(w.postStartMarker(c.Name, r.Attempt)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// preStop runs a container's preStop hook until ctx ends. A finished hook is not run again if termination is
// interrupted and resumed.
func (w *worker) preStop(ctx context.Context, pod *corev1.Pod, r runtime.Container) {
	c := podspec.Container(pod, r.Name)
	if c == nil || c.Lifecycle == nil || c.Lifecycle.PreStop == nil {
		return
	}
	w.mu.Lock()
	over := w.preStopped[r.ID]
	w.mu.Unlock()
	if over {
		return
	}
	err := w.hook(ctx, pod, c, r.ID, c.Lifecycle.PreStop)
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	w.mu.Lock()
	w.preStopped[r.ID] = true
	w.mu.Unlock()
	// Many hooks stop their container and wait. Such a hook is killed with the container, or finds it gone.
	if err != nil && (ctx.Err() != nil || !errors.Is(err, errKilled) && !errors.Is(err, runtime.ErrNotFound)) {
		w.Log.Info("preStop hook failed", "container", c.Name, "error", err)
		w.Event(pod, corev1.EventTypeWarning, "FailedPreStopHook", "PreStopHook failed")
	}
}

// errKilled means that a command was killed by SIGKILL.
var errKilled = errors.New("killed")

func (w *worker) hook(ctx context.Context, pod *corev1.Pod, c *corev1.Container, id string, h *corev1.LifecycleHandler) (err error) {
	defer panics.Recover(w.Log, "running a lifecycle hook", &err)
	switch {
	case h.Exec != nil:
		output, code, err := w.cfg.Runtime.Exec(ctx, w.UID, id, h.Exec.Command, 0)
		switch {
		case err != nil || code == 0:
			return err
		case code == 128+int(unix.SIGKILL):
			return fmt.Errorf("command %q: %w: %s", h.Exec.Command, errKilled, output)
		}
		return fmt.Errorf("command %q exited with %d: %s", h.Exec.Command, code, output)
	case h.HTTPGet != nil:
		err := probe.Call(quiet.When(ctx, w.maySleep), h.HTTPGet, w.state.IP(pod).String(), c)
		var warning *probe.Warning
		if errors.As(err, &warning) {
			w.Event(pod, corev1.EventTypeWarning, "LifecycleHTTPFallback", "%s", warning.Text)
			return nil
		}
		return err
	case h.Sleep != nil:
		select {
		case <-time.After(time.Duration(h.Sleep.Seconds) * time.Second):
			return nil
		case <-ctx.Done():
			return nil // A shorter grace period cuts the sleep short.
		}
	}
	return errors.New("the lifecycle hook has no handler")
}
