package pod

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podsleep"
)

const (
	// listenPoll is how often a waking pod's ports are checked. After listenSlice, the worker syncs again.
	listenPoll  = 10 * time.Millisecond
	listenSlice = 500 * time.Millisecond
)

// wakeCause returns why a sleeping pod must wake, or "".
func (w *worker) wakeCause(pod *corev1.Pod) string {
	latest := latestOf(w.state.Containers)
	switch idle, _ := w.idleTime(pod); {
	case w.sleep.called.Load():
		return "a connection"
	case w.held():
		return "a request to the agent"
	case idle == 0:
		return "a change of " + podsleep.Annotation
	case slices.ContainsFunc(longRunning(pod), func(c *corev1.Container) bool { return latest[c.Name].Hash != specHash(c) }):
		return "a new image"
	case slices.ContainsFunc(ephemeral(&pod.Spec), func(c *corev1.Container) bool { return latest[c.Name].State == runtime.Created }):
		return "an ephemeral container"
	}
	return ""
}

// beginWake lets this sync start the containers of a sleeping pod, if there is a cause and they have stopped.
func (w *worker) beginWake(pod *corev1.Pod) {
	s := &w.sleep
	if s.phase != asleep || w.running() {
		return
	}
	if cause := w.wakeCause(pod); cause != "" {
		s.phase, s.wakeBegan, w.references.preferCache = waking, time.Now(), true
		w.event(pod, corev1.EventTypeNormal, "Waking", "Starting the containers for %s", cause)
		for _, c := range longRunning(pod) { // The containers were ready, so clients need not wait for an earlier backoff.
			w.m.crash.Forget(w.crashKey(c))
		}
	}
}

// finishWake releases the held connections once the pod can accept them, or has failed to wake. From then on,
// the pod's status is that of its containers.
func (w *worker) finishWake(ctx context.Context, pod *corev1.Pod) (again time.Duration, err error) {
	s := &w.sleep
	problem, left := w.wakeProblem(pod), podsleep.WakeTimeout-time.Since(s.wakeBegan)
	switch ready := w.containersReady(pod); {
	case problem != "":
	case ready && w.awaitListening(ctx):
	case left <= 0:
		problem = fmt.Sprintf("it did not accept connections within %s", podsleep.WakeTimeout)
	case ready:
		return listenPoll, nil
	default:
		return left, nil
	}
	err = w.releaseTrap() // watchIdleness retries after an error.
	s.phase, s.steadySince, w.references.preferCache = awake, time.Time{}, false
	if problem != "" {
		w.event(pod, corev1.EventTypeWarning, "FailedWake", "The pod failed to wake: %s", problem)
	} else if s.called.Load() {
		s.releasedAt = time.Now()
	}
	w.markAwake()
	w.publish(pod)
	w.poke()
	return 0, errors.Join(err, w.saveSleep(sleepRecord{Containers: s.record.Containers, Over: true}))
}

// wakeProblem describes a container that has failed since the wake began, or returns "". Clients wait for one
// immediate restart, because a container may not cope with the files of its last run.
func (w *worker) wakeProblem(pod *corev1.Pod) string {
	latest, sleepers := latestOf(w.state.Containers), w.sleepers()
	for _, c := range longRunning(pod) {
		l := latest[c.Name]
		restarts := l.Attempt - w.sleep.record.Containers[c.Name].Attempt
		if why, ok := w.waits[c.Name]; ok && (why.Reason != "RunContainerError" || restarts > 0) {
			return fmt.Sprintf("container %s is waiting with %s", c.Name, why.Reason)
		}
		if _, sleeps := sleepers[c.Name]; sleeps {
			continue
		}
		if l.State == runtime.Exited && restarts > 0 || restarts > 1 && !w.containersReady(pod) {
			return fmt.Sprintf("container %s exited", c.Name)
		}
	}
	return ""
}

// awaitListening waits briefly for the pod's ports, which is cheaper than a sync for each check.
func (w *worker) awaitListening(ctx context.Context) bool {
	for end := time.Now().Add(listenSlice); ctx.Err() == nil && time.Now().Before(end); time.Sleep(listenPoll) {
		listening, err := w.sleep.trap.Listening()
		if err != nil {
			w.log.Warn("checking the ports of a waking pod failed; releasing its connections", "error", err)
		}
		if listening || err != nil {
			return true
		}
	}
	return false
}

// imageBeforeSleep returns the image that a waking container last ran, so that waking needs no registry.
func (w *worker) imageBeforeSleep(ctx context.Context, c *corev1.Container) (runtime.Image, bool) {
	if _, sleeps := w.sleepers()[c.Name]; !sleeps {
		return runtime.Image{}, false
	}
	if l := latestOf(w.state.Containers)[c.Name]; l.Hash == specHash(c) {
		for _, ref := range []string{l.ImageRef, l.ImageID} { // The tag may have moved.
			if img, err := w.cfg.Images.Image(ctx, ref); err == nil && img.RepoDigest == l.ImageID {
				img.Ref = l.ImageRef
				return img, true
			}
		}
	}
	return runtime.Image{}, false
}

// resumes reports whether a container that was stopped for sleep starts again as it is, with its files and its
// environment. A new image replaces it instead.
func (w *worker) resumes(c *corev1.Container) bool {
	l, ok := w.sleeper(c)
	return ok && l.Hash == specHash(c)
}

// sleeper returns the container's instance that was stopped for sleep.
func (w *worker) sleeper(c *corev1.Container) (runtime.Container, bool) {
	s, sleeps := w.sleepers()[c.Name]
	if !sleeps {
		return runtime.Container{}, false
	}
	l, ok := latestOf(w.state.Containers)[c.Name]
	return l, ok && l.Attempt == s.Attempt && missingState(w.missing, l) == nil
}

// prepareSleeper lets the instance that was stopped for sleep, if any, resume or be replaced. Its successor has the
// same attempt, and therefore the same restart count and log file.
func (w *worker) prepareSleeper(ctx context.Context, c *corev1.Container) error {
	l, ok := w.sleeper(c)
	if !ok {
		return nil
	}
	w.mu.Lock()
	delete(w.preStopped, l.ID)
	w.mu.Unlock()
	if w.resumes(c) {
		return nil
	}
	return w.cfg.Runtime.Remove(ctx, w.uid, l.ID)
}

// environmentToStart is environment, but reads nothing for a container that resumes, unless a mount needs a variable.
func (w *worker) environmentToStart(ctx context.Context, pod *corev1.Pod, c *corev1.Container) (*variables, error) {
	expands := slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.SubPathExpr != "" })
	if w.resumes(c) && !expands {
		return &variables{values: map[string]string{}}, nil
	}
	return w.environment(ctx, pod, c)
}

// cacheEnvironment reads the ConfigMaps and Secrets that the containers need to wake during an API outage.
func (w *worker) cacheEnvironment(ctx context.Context, pod *corev1.Pod) {
	for _, c := range longRunning(pod) {
		_, _ = w.environmentToStart(ctx, pod, c) // The container's start reports errors.
	}
}
