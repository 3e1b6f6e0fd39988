package pod

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podsleep"
)

const (
	// listenPoll is how often a waking pod's ports are checked. After listenSlice, the worker syncs again.
	listenPoll  = 10 * time.Millisecond
	listenSlice = 500 * time.Millisecond
)

// wakeCause returns why a sleeping pod must wake, or "".
func (w *worker) wakeCause(pod *corev1.Pod) string {
	latest := w.state.Latest()
	switch idle, _ := w.idleTime(pod); {
	case w.sleep.called.Load():
		return "a connection"
	case w.held():
		return "a request to the agent"
	case idle == 0:
		return "a change of " + podsleep.Annotation
	case mountsChangedConfig(pod):
		return "a restart after a configuration change"
	case slices.ContainsFunc(podspec.LongRunning(pod), func(c *corev1.Container) bool { return latest[c.Name].Hash != podspec.Hash(c) }):
		return "a new image"
	case slices.ContainsFunc(podspec.Ephemeral(&pod.Spec), func(c *corev1.Container) bool { return latest[c.Name].State == runtime.Created }):
		return "an ephemeral container"
	}
	return ""
}

// mountsChangedConfig reports whether restart-on-change will replace a pod that mounts a ConfigMap or Secret. The pod must
// start before its files are updated, and keep running, because it may not be able to start with the new data.
func mountsChangedConfig(pod *corev1.Pod) bool {
	return configrestart.StateOf(pod) != configrestart.Current && slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.ConfigMap != nil || v.Secret != nil || v.Projected != nil && !strings.HasPrefix(v.Name, "kube-api-access-")
	})
}

// beginWake lets this sync start the containers of a sleeping pod, if there is a cause and they have stopped.
func (w *worker) beginWake(pod *corev1.Pod) {
	s := &w.sleep
	if s.phase != asleep || w.state.Running() {
		return
	}
	if cause := w.wakeCause(pod); cause != "" {
		s.phase, s.wakeBegan = waking, time.Now()
		w.objects.PreferCache(true)
		w.Event(pod, corev1.EventTypeNormal, "Waking", "Starting the containers for %s", cause)
		for _, c := range podspec.LongRunning(pod) { // The containers were ready, so clients need not wait for an earlier backoff.
			w.m.crash.Forget(w.crashKey(c))
		}
	}
}

// finishWake releases the held connections once the pod can accept them, or has failed to wake. From then on,
// the pod's status is that of its containers.
func (w *worker) finishWake(ctx context.Context, pod *corev1.Pod) (again time.Duration, err error) {
	s := &w.sleep
	listening := w.containersReady(pod) && w.awaitListening(ctx)
	if listening {
		err = w.state.Refresh(ctx) // A container may have exited meanwhile.
	}
	if err = errors.Join(err, w.retryWake(pod)); err != nil {
		return 0, err
	}
	problem, left := w.wakeProblem(pod), podsleep.WakeTimeout-time.Since(s.wakeBegan)
	switch ready := w.containersReady(pod); {
	case problem != "":
	case ready && listening:
	case left <= 0:
		problem = fmt.Sprintf("it did not accept connections within %s", podsleep.WakeTimeout)
	case ready:
		return listenPoll, nil
	default:
		return left, nil
	}
	err = w.releaseTrap() // watchIdleness retries after an error.
	s.phase, s.steadySince = awake, time.Time{}
	w.objects.PreferCache(false)
	if problem != "" {
		w.Event(pod, corev1.EventTypeWarning, "FailedWake", "The pod failed to wake: %s", problem)
	} else if s.called.Load() {
		s.releasedAt = time.Now()
	}
	w.markAwake()
	w.publish(pod)
	w.poke()
	return 0, errors.Join(err, w.saveSleep(sleepRecord{Containers: s.record.Containers, Over: true}))
}

// retryWake makes a sleeper again of each container that has exited for the first time during the wake. Its command may
// not cope with the files of its last run, and would not have failed without the sleep, so this is not a restart.
func (w *worker) retryWake(pod *corev1.Pod) error {
	if w.sleep.phase != waking {
		return nil
	}
	latest, sleepers := w.state.Latest(), w.sleepers()
	for name, s := range w.sleep.record.Containers {
		l := latest[name]
		if _, sleeps := sleepers[name]; sleeps || s.Fresh || l.State != runtime.Exited || l.Attempt != s.Attempt {
			continue
		}
		next := maps.Clone(w.sleep.record.Containers)
		next[name] = sleeper{Attempt: l.Attempt, CreatedAt: l.CreatedAt, Fresh: true}
		if err := w.saveSleep(sleepRecord{Containers: next}); err != nil {
			return err
		}
		w.Event(pod, corev1.EventTypeWarning, "FailedResume",
			"Container %s exited with code %d during the wake, and starts again without the files that it wrote outside volumes", name, l.ExitCode)
		delete(w.waits, name)
		w.poke()
	}
	return nil
}

// wakeProblem describes a container that has failed since the wake began, or returns "". After retryWake, clients still
// wait for one immediate restart, which also resets the image's VOLUMEs.
func (w *worker) wakeProblem(pod *corev1.Pod) string {
	latest, sleepers := w.state.Latest(), w.sleepers()
	for _, c := range podspec.LongRunning(pod) {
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
			w.Log.Warn("checking the ports of a waking pod failed; releasing its connections", "error", err)
		}
		if listening || err != nil {
			return true
		}
	}
	return false
}
