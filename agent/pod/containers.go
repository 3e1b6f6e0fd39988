package pod

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/logs"
	"github.com/musterhq/muster/agent/pod/containerconfig"
	"github.com/musterhq/muster/agent/pod/lifecycle"
	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/agent/pod/status"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/restart"
	"github.com/musterhq/muster/internal/text/clip"
)

// configRetry is the retry interval for a missing ConfigMap or Secret.
const configRetry = 5 * time.Second

// startRetry is the delay before the next sync after a container failed to start. The backoff decides when it
// restarts.
const startRetry = time.Second

// maxConfigDetail limits the error in a finding, in bytes. An error can quote a command of any length.
const maxConfigDetail = 1024

// containers starts and removes the containers of one pod, and knows why they wait.
type containers struct {
	runstate.Scope
	cfg       *Config
	state     *runstate.State
	crash     *image.Backoff
	images    *images
	configs   *containerconfig.Builder
	lifecycle *lifecycle.Runner
	// waits has the reasons why containers could not be started, by name.
	waits map[string]waiting
	// inspected is plan.Observed.Inspected.
	inspected map[string]string
	// delays is plan.Observed.Delays.
	delays map[string]time.Duration
	// resetLimit is runstate.Tracker.ResetLimit.
	resetLimit func(container string, attempt int)
}

type waiting = corev1.ContainerStateWaiting

// start starts one container. A problem with the container goes into its status, and retry is the delay
// before the next attempt. An error is a failure of the node.
func (r *containers) start(ctx context.Context, pod *corev1.Pod, s plan.Start, from plan.Resumption) (retry time.Duration, err error) {
	c := s.Container
	img, err := r.images.get(ctx, pod, c, from)
	if missing, ok := errors.AsType[*image.Error](err); ok {
		// The puller backs off, so the same error is returned repeatedly.
		if why := (waiting{Reason: missing.Reason, Message: missing.Message}); r.waits[c.Name] != why {
			r.setWaiting(pod, c, why, errors.New(missing.Reason))
		}
		return missing.Retry, nil
	}
	if err != nil {
		return 0, err
	}
	if imagevolume.Inspects(c) {
		if err := r.configs.CheckHostDevices(pod, c); err != nil {
			r.cannotCreate(pod, c, "CreateContainerConfigError", err)
			return configRetry, nil
		}
		r.configs.Inspect(c.Name, img)
		r.inspected[c.Name] = img.RepoDigest
		r.waits[c.Name] = waiting{Reason: imagevolume.ReasonInspected, Message: "The image is on the node. This container does not start."}
		return 0, nil
	}
	defer r.configs.ReleaseBinds()
	cfg, err := r.configs.Container(ctx, pod, containerconfig.Instance{
		Container: c, Attempt: s.Attempt, Image: img, LogPath: r.cfg.Logs.Path(r.logPod(), c.Name, s.Attempt),
		Resumes: from.Resumes, KeepsImageVolumes: from.Exists && from.SameImage,
	})
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	if err != nil {
		r.cannotCreate(pod, c, "CreateContainerConfigError", err)
		return configRetry, nil
	}
	if !s.Since.IsZero() && !s.Resized {
		r.crash.Next(r.crashKey(c), s.Since, time.Now())
	}
	r.delays[c.Name] = s.Delay
	if s.ResetsLimit {
		r.resetLimit(c.Name, s.Attempt)
	}
	// A container starts even if the disk has no space for its log.
	if err := r.cfg.Logs.Prepare(r.logPod()); err != nil {
		r.cfg.Logger.Warn("creating the pod's log directory failed", "namespace", pod.Namespace, "pod", pod.Name, "error", err)
	}
	if err := r.prepareSleeper(ctx, from); err != nil {
		return 0, err
	}
	return r.create(ctx, pod, c, cfg)
}

// prepareSleeper lets the instance that was stopped for sleep, if any, resume or be replaced. Its successor has the
// same attempt, and therefore the same restart count and log file.
func (r *containers) prepareSleeper(ctx context.Context, from plan.Resumption) error {
	if !from.Exists {
		return nil
	}
	r.lifecycle.Forget(from.Last.ID)
	if from.Resumes {
		return nil
	}
	return r.cfg.Runtime.Remove(ctx, r.UID, from.Last.ID)
}

// create creates and starts a configured container, and runs its postStart hook.
func (r *containers) create(ctx context.Context, pod *corev1.Pod, c *corev1.Container, cfg runtime.ContainerConfig) (time.Duration, error) {
	r.lifecycle.MarkPostStartPending(c, cfg.Attempt)
	if err := r.Secrets.Record(r.Dir, cfg.Env); err != nil {
		r.Log.Warn("recording the container's Secret values failed; after a restart, the agent redacts only their present values",
			"container", c.Name, "error", err)
	}
	got, err := r.cfg.Runtime.CreateAndStart(ctx, r.UID, cfg)
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	if err != nil {
		r.cannotCreate(pod, c, "CreateContainerError", err)
		return 0, err
	}
	if err := r.cfg.Logs.Link(r.logPod(), c.Name, got.ID, cfg.Attempt); err != nil {
		r.cfg.Logger.Warn("linking the container's log failed; log collectors will not find it",
			"namespace", pod.Namespace, "pod", pod.Name, "container", c.Name, "error", err)
	}
	delete(r.images.lastEvent, c.Name)
	delete(r.waits, c.Name)
	r.lifecycle.Created(c.Name)
	r.Event(pod, corev1.EventTypeNormal, "Created", "Created container: %s", c.Name)
	if got.Err != "" {
		r.Event(pod, corev1.EventTypeWarning, "Failed", "Error: %s", got.Err)
		if podspec.RunsAgain(&pod.Spec, c, got.ExitCode) {
			r.waits[c.Name] = waiting{Reason: "RunContainerError", Message: got.Err}
		}
		return startRetry, nil
	}
	r.Event(pod, corev1.EventTypeNormal, "Started", "Started container %s", c.Name)
	return 0, r.postStart(ctx, pod, c, got)
}

// postStart runs a container's postStart hook, and puts its error into the container's status.
func (r *containers) postStart(ctx context.Context, pod *corev1.Pod, c *corev1.Container, instance runtime.Container) error {
	hookErr, err := r.lifecycle.PostStart(ctx, pod, c, instance)
	if hookErr != nil && restart.Policy(&pod.Spec, c) == corev1.RestartPolicyAlways {
		r.waits[c.Name] = waiting{Reason: "PostStartHookError", Message: status.Truncate(r.Secrets.Redact(hookErr.Error()))}
	}
	return err
}

// resumePostStart runs the hooks that a previous agent did not finish.
func (r *containers) resumePostStart(ctx context.Context, pod *corev1.Pod) error {
	for _, instance := range r.state.Containers {
		c := podspec.Container(pod, instance.Name)
		if !r.lifecycle.PostStartPending(c, instance) {
			continue
		}
		if err := r.postStart(ctx, pod, c, instance); err != nil {
			return err
		}
	}
	return nil
}

// cacheEnvironments reads the ConfigMaps and Secrets that the containers need to wake during an API outage.
func (r *containers) cacheEnvironments(ctx context.Context, o *plan.Observed) {
	for _, c := range podspec.LongRunning(o.Pod) {
		_, _ = r.configs.Environment(ctx, o.Pod, c, o.Resumption(c).Resumes) // The container's start reports errors.
	}
}

// remove removes an exited instance with its logs and files. As in Kubernetes, its status is kept.
func (r *containers) remove(ctx context.Context, c runtime.Container) error {
	if c.LogPath != "" { // Otherwise the pattern would match the working directory's files.
		if err := r.removeLogs(c); err != nil {
			return err
		}
	}
	if err := r.cfg.Runtime.Remove(ctx, r.UID, c.ID); err != nil {
		return err
	}
	r.lifecycle.Forget(c.ID)
	return safedir.Remove(r.ImageVolumesDir(c.Name, c.Attempt))
}

func (r *containers) removeLogs(c runtime.Container) error {
	if keep := r.cfg.Logs.Keep; keep != nil {
		keep(r.logPod(), c.Name, c.Attempt)
	}
	files, err := filepath.Glob(c.LogPath + "*")
	if err != nil {
		return err
	}
	for _, f := range append(files, r.MessagePath(c.Name, c.Attempt)) {
		if err := os.Remove(f); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return r.cfg.Logs.Unlink(r.logPod(), c.Name, c.ID)
}

// logPod identifies the pod's logs by its sandbox, which also works for an orphan.
func (r *containers) logPod() logs.Pod {
	return logs.Pod{Namespace: r.state.Sandbox.Namespace, Name: r.state.Sandbox.Name, UID: r.UID}
}

// cannotCreate reports an error of a container's configuration or creation. Unless the error has a finding, the
// cause is InvalidConfig.
func (r *containers) cannotCreate(pod *corev1.Pod, c *corev1.Container, reason string, err error) {
	err = r.Secrets.RedactError(err)
	f := finding.First(finding.In(err))
	if f.Code == "" {
		f = finding.Finding{Code: finding.InvalidConfig, Args: finding.Args{Detail: err.Error()}}
	}
	f.Args.Container = c.Name
	f.Args.Detail = clip.Ellipsis(f.Args.Detail, maxConfigDetail)
	r.setWaiting(pod, c, waiting{Reason: reason, Message: err.Error()}, f.Wrap(err))
}

// setWaiting sets the container's waiting reason and records an event. The recorder aggregates repeated events.
func (r *containers) setWaiting(pod *corev1.Pod, c *corev1.Container, why waiting, problem error) {
	r.Event(pod, corev1.EventTypeWarning, "Failed", "Error: %v", problem)
	r.waits[c.Name] = why
}

// recordBackOffs puts containers that wait for a restart into the state CrashLoopBackOff.
func (r *containers) recordBackOffs(pod *corev1.Pod, delays map[string]time.Duration) {
	for name, delay := range delays {
		where := fmt.Sprintf("%s_%s(%s)", pod.Name, pod.Namespace, pod.UID)
		message := fmt.Sprintf("back-off %s restarting failed container=%s pod=%s", delay, name, where)
		why := waiting{Reason: "CrashLoopBackOff", Message: message}
		if r.waits[name] != why {
			r.Event(pod, corev1.EventTypeWarning, "BackOff", "Back-off restarting failed container %s in pod %s", name, where)
		}
		r.waits[name] = why
	}
	maps.DeleteFunc(r.waits, func(name string, why waiting) bool { return delays[name] == 0 && why.Reason == "CrashLoopBackOff" })
	for _, c := range r.state.Containers {
		if c.State == runtime.Running {
			delete(r.waits, c.Name)
		}
	}
}

func (r *containers) remainingBackoff(c *corev1.Container, since time.Time) (left, delay time.Duration) {
	return r.crash.Remaining(r.crashKey(c), since, time.Now())
}

func (r *containers) resetBackoff(c *corev1.Container) { r.crash.Forget(r.crashKey(c)) }

// crashKey includes the image, so that a new image, which may be the fix, is not delayed by the old one's
// backoff.
func (r *containers) crashKey(c *corev1.Container) string {
	return r.UID + "_" + c.Name + "_" + podspec.Hash(c)
}
