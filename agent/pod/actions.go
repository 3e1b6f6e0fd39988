package pod

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/pod/containerconfig"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/restart"
)

// configRetry is the retry interval for a missing ConfigMap or Secret.
const configRetry = 5 * time.Second

// startRetry is the delay before the next sync after a container failed to start. The backoff decides when it
// restarts.
const startRetry = time.Second

// act executes a plan. A container that fails to start does not block the others.
func (w *worker) act(ctx context.Context, pod *corev1.Pod, p plan) (again time.Duration, err error) {
	for _, id := range p.remove {
		err = errors.Join(err, w.removeContainer(ctx, id))
	}
	for _, s := range p.stop {
		w.Event(pod, corev1.EventTypeNormal, "Killing", "%s", s.message)
		grace := s.grace
		if grace == 0 {
			grace = podspec.GracePeriod(pod)
		}
		err = errors.Join(err, w.lifecycle.Stop(ctx, pod, runtime.Container{ID: s.id, Name: s.name}, grace))
	}
	again = w.actuate(ctx, pod, p.resize)
	for _, s := range p.start {
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		if s.replaces && err != nil {
			continue // The instance that it replaces may still be running.
		}
		retry, startErr := w.start(ctx, pod, s)
		again, err = soonest(again, retry), errors.Join(err, startErr)
	}
	return again, err
}

func (w *worker) removeContainer(ctx context.Context, id string) error {
	for _, c := range w.state.Containers {
		if c.ID != id || c.LogPath == "" { // The pattern would match the working directory's files.
			continue
		}
		if keep := w.cfg.Logs.Keep; keep != nil {
			keep(w.logPod(), c.Name, c.Attempt)
		}
		files, err := filepath.Glob(c.LogPath + "*")
		if err != nil {
			return err
		}
		for _, f := range append(files, w.MessagePath(c.Name, c.Attempt)) {
			if err := os.Remove(f); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
		if err := w.cfg.Logs.Unlink(w.logPod(), c.Name, c.ID); err != nil {
			return err
		}
	}
	if err := w.cfg.Runtime.Remove(ctx, w.UID, id); err != nil {
		return err
	}
	w.lifecycle.Forget(id)
	for _, c := range w.state.Containers {
		if c.ID == id {
			return safedir.Remove(w.ImageVolumesDir(c.Name, c.Attempt))
		}
	}
	return nil
}

// start starts one container. A problem with the container goes into its status, and retry is the delay
// before the next attempt. An error is a failure of the node.
func (w *worker) start(ctx context.Context, pod *corev1.Pod, s starting) (retry time.Duration, err error) {
	c := s.container
	img, err := w.image(ctx, pod, c)
	var missing *image.Error
	if errors.As(err, &missing) {
		// The puller backs off, so the same error is returned repeatedly.
		if why := (waiting{missing.Reason, missing.Message}); w.waits[c.Name] != why {
			w.setWaiting(pod, c, why, "Error: "+missing.Reason)
		}
		return missing.Retry, nil
	}
	if err != nil {
		return 0, err
	}
	defer w.configs.ReleaseBinds()
	cfg, err := w.configs.Container(ctx, pod, containerconfig.Instance{
		Container: c, Attempt: s.attempt, Image: img, LogPath: w.cfg.Logs.Path(w.logPod(), c.Name, s.attempt),
		Resumes: w.resumes(c), KeepsImageVolumes: w.keepsImageVolumes(c),
	})
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	if err != nil {
		w.setWaiting(pod, c, waiting{"CreateContainerConfigError", err.Error()}, "Error: "+err.Error())
		return configRetry, nil
	}
	if !s.since.IsZero() && !s.resized {
		w.m.crash.Next(w.crashKey(c), s.since, time.Now())
	}
	// A container starts even if the disk has no space for its log.
	if err := w.cfg.Logs.Prepare(w.logPod()); err != nil {
		w.cfg.Logger.Warn("creating the pod's log directory failed", "namespace", pod.Namespace, "pod", pod.Name, "error", err)
	}
	if err := w.prepareSleeper(ctx, c); err != nil {
		return 0, err
	}
	w.lifecycle.MarkPostStartPending(c, s.attempt)
	got, err := w.cfg.Runtime.CreateAndStart(ctx, w.UID, cfg)
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	if err != nil {
		w.setWaiting(pod, c, waiting{"CreateContainerError", err.Error()}, "Error: "+err.Error())
		return 0, err
	}
	if err := w.cfg.Logs.Link(w.logPod(), c.Name, got.ID, s.attempt); err != nil {
		w.cfg.Logger.Warn("linking the container's log failed; log collectors will not find it", "namespace", pod.Namespace, "pod", pod.Name, "container", c.Name, "error", err)
	}
	delete(w.lastEvent, c.Name)
	w.lifecycle.Created(c.Name)
	delete(w.waits, c.Name)
	w.Event(pod, corev1.EventTypeNormal, "Created", "Created container: %s", c.Name)
	if got.Err != "" {
		w.Event(pod, corev1.EventTypeWarning, "Failed", "Error: %s", got.Err)
		if podspec.RunsAgain(&pod.Spec, c, got.ExitCode) {
			w.waits[c.Name] = waiting{"RunContainerError", got.Err}
		}
		return startRetry, nil
	}
	w.Event(pod, corev1.EventTypeNormal, "Started", "Started container %s", c.Name)
	return 0, w.postStart(ctx, pod, c, got)
}

// image returns the image of a container, which it pulls if necessary.
func (w *worker) image(ctx context.Context, pod *corev1.Pod, c *corev1.Container) (runtime.Image, error) {
	if img, ok := w.imageBeforeSleep(ctx, c); ok {
		return img, nil
	}
	return w.pull(ctx, pod, c)
}

// setWaiting sets the container's waiting reason and records an event. The recorder aggregates repeated
// events.
func (w *worker) setWaiting(pod *corev1.Pod, c *corev1.Container, why waiting, event string) {
	w.Event(pod, corev1.EventTypeWarning, "Failed", "%s", event)
	w.waits[c.Name] = why
}

func (w *worker) imageEvents(pod *corev1.Pod, c *corev1.Container) image.Notify {
	return func(eventType, reason, message string) {
		if reason != "Pulling" && reason != "Pulled" {
			if w.lastEvent[c.Name] == reason+message {
				return
			}
			w.lastEvent[c.Name] = reason + message
		}
		w.Event(pod, eventType, reason, "%s", message)
	}
}

// recordBackOffs puts containers that wait for a restart into the state CrashLoopBackOff.
func (w *worker) recordBackOffs(pod *corev1.Pod, p plan) {
	for name, b := range p.waiting {
		where := fmt.Sprintf("%s_%s(%s)", pod.Name, pod.Namespace, pod.UID)
		why := waiting{"CrashLoopBackOff", fmt.Sprintf("back-off %s restarting failed container=%s pod=%s", b.delay, name, where)}
		if w.waits[name] != why {
			w.Event(pod, corev1.EventTypeWarning, "BackOff", "Back-off restarting failed container %s in pod %s", name, where)
		}
		w.waits[name] = why
	}
	for name, why := range w.waits {
		if _, held := p.waiting[name]; !held && why.Reason == "CrashLoopBackOff" {
			delete(w.waits, name)
		}
	}
	for _, c := range w.state.Containers {
		if c.State == runtime.Running {
			delete(w.waits, c.Name)
		}
	}
}

func (w *worker) keyring(ctx context.Context, pod *corev1.Pod) (image.Keyring, error) {
	keyring := image.Keyring{}
	for _, ref := range pod.Spec.ImagePullSecrets {
		if ref.Name == "" { // Charts render this from an empty value.
			continue
		}
		secret, err := w.objects.Secret(ctx, pod.Namespace, ref.Name)
		if err == nil {
			err = keyring.Add(secret)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			w.Event(pod, corev1.EventTypeWarning, "FailedToRetrieveImagePullSecret",
				"Unable to retrieve some image pull secrets (%s); attempting to pull the image may not succeed.", ref.Name)
		}
	}
	return keyring, nil
}

// resumePostStart runs the hooks that a previous agent did not finish.
func (w *worker) resumePostStart(ctx context.Context, pod *corev1.Pod) error {
	for _, instance := range w.state.Containers {
		c := podspec.Container(pod, instance.Name)
		if !w.lifecycle.PostStartPending(c, instance) {
			continue
		}
		if err := w.postStart(ctx, pod, c, instance); err != nil {
			return err
		}
	}
	return nil
}

// postStart runs a container's postStart hook, and puts its error into the container's status.
func (w *worker) postStart(ctx context.Context, pod *corev1.Pod, c *corev1.Container, instance runtime.Container) error {
	hookErr, err := w.lifecycle.PostStart(ctx, pod, c, instance)
	if hookErr != nil && restart.Policy(&pod.Spec, c) == corev1.RestartPolicyAlways {
		w.waits[c.Name] = waiting{"PostStartHookError", cut(hookErr.Error(), maxMessage)}
	}
	return err
}

// pull pulls the image of a container or an image volume, if necessary.
func (w *worker) pull(ctx context.Context, pod *corev1.Pod, c *corev1.Container) (runtime.Image, error) {
	keyring, err := w.keyring(ctx, pod)
	if err != nil {
		return runtime.Image{}, err
	}
	return w.m.puller.Ensure(ctx, w.UID, c, keyring, w.imageEvents(pod, c))
}
