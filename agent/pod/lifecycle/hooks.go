package lifecycle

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
	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/quiet"
)

func hasPostStart(c *corev1.Container) bool {
	return c != nil && c.Lifecycle != nil && c.Lifecycle.PostStart != nil
}

// MarkPostStartPending records on disk that a container must run its postStart hook, so that the next agent
// runs the hook if this one is killed first.
func (r *Runner) MarkPostStartPending(c *corev1.Container, attempt int) {
	if !hasPostStart(c) {
		return
	}
	marker := r.postStartMarker(c.Name, attempt)
	if err := errors.Join(os.MkdirAll(filepath.Dir(marker), 0o750), os.WriteFile(marker, nil, 0o600)); err != nil {
		r.Log.Warn("recording a pending postStart hook failed; the hook will not be resumed if the agent restarts",
			"container", c.Name, "error", err)
	}
}

func (r *Runner) postStartMarker(container string, attempt int) string {
	return filepath.Join(r.Dir, "hooks", container, strconv.Itoa(attempt))
}

// PostStartPending reports whether a previous agent did not finish the hook of a running instance. c may be nil.
func (r *Runner) PostStartPending(c *corev1.Container, instance runtime.Container) bool {
	if !hasPostStart(c) || instance.State != runtime.Running {
		return false
	}
	_, err := os.Stat(r.postStartMarker(c.Name, instance.Attempt))
	return err == nil
}

// PostStart runs a container's postStart hook. If the hook fails, PostStart stops the container and returns hookErr.
func (r *Runner) PostStart(ctx context.Context, pod *corev1.Pod, c *corev1.Container, instance runtime.Container) (hookErr, err error) {
	if !hasPostStart(c) {
		return nil, nil
	}
	hookErr = r.hook(ctx, pod, c, instance.ID, c.Lifecycle.PostStart)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if hookErr != nil {
		r.Log.Info("postStart hook failed", "container", c.Name, "error", hookErr)
		// As in Kubernetes, the event omits the error, which may contain secrets.
		r.Event(pod, corev1.EventTypeWarning, "FailedPostStartHook", "PostStartHook failed")
		r.Event(pod, corev1.EventTypeNormal, "Killing", "FailedPostStartHook")
		if err := r.Stop(ctx, pod, instance, podspec.GracePeriod(pod)); err != nil {
			return nil, err
		}
	}
	if err := os.Remove(r.postStartMarker(c.Name, instance.Attempt)); !errors.Is(err, os.ErrNotExist) {
		return hookErr, err
	}
	return hookErr, nil
}

// preStop runs a container's preStop hook until ctx ends. A finished hook is not run again if termination is
// interrupted and resumed.
func (r *Runner) preStop(ctx context.Context, pod *corev1.Pod, instance runtime.Container) {
	c := podspec.Container(pod, instance.Name)
	if c == nil || c.Lifecycle == nil || c.Lifecycle.PreStop == nil {
		return
	}
	if _, over := r.preStopped.Load(instance.ID); over {
		return
	}
	err := r.hook(ctx, pod, c, instance.ID, c.Lifecycle.PreStop)
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	r.preStopped.Store(instance.ID, true)
	// Many hooks stop their container and wait. Such a hook is killed with the container, or finds it gone.
	if err != nil && (ctx.Err() != nil || (!errors.Is(err, errKilled) && !errors.Is(err, runtime.ErrNotFound))) {
		r.Log.Info("preStop hook failed", "container", c.Name, "error", err)
		r.Event(pod, corev1.EventTypeWarning, "FailedPreStopHook", "PreStopHook failed")
	}
}

// errKilled means that a command was killed by SIGKILL.
var errKilled = errors.New("killed")

func (r *Runner) hook(ctx context.Context, pod *corev1.Pod, c *corev1.Container, id string, h *corev1.LifecycleHandler) (err error) {
	defer panics.Recover(r.Log, "running a lifecycle hook", &err)
	switch {
	case h.Exec != nil:
		output, code, err := r.Runtime.Exec(ctx, r.UID, id, h.Exec.Command, 0)
		switch {
		case err != nil || code == 0:
			return err
		case code == 128+int(unix.SIGKILL):
			return fmt.Errorf("command %q: %w: %s", h.Exec.Command, errKilled, output)
		}
		return fmt.Errorf("command %q exited with %d: %s", h.Exec.Command, code, output)
	case h.HTTPGet != nil:
		err := probe.Call(quiet.When(ctx, r.MaySleep), h.HTTPGet, r.State.IP(pod).String(), c)
		if warning, ok := errors.AsType[*probe.Warning](err); ok {
			r.Event(pod, corev1.EventTypeWarning, "LifecycleHTTPFallback", "%s", warning.Text)
			return nil
		}
		return err
	case h.Sleep != nil:
		wait.Sleep(ctx, time.Duration(h.Sleep.Seconds)*time.Second) // A shorter grace period cuts the sleep short.
		return nil
	}
	return errors.New("the lifecycle hook has no handler")
}
