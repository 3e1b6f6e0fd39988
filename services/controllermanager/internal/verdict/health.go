package verdict

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/services/controllermanager/internal/requeue"
)

// crashWindow is how close in time two restarts must be to have a common cause, and how long a container must run
// to have recovered.
const crashWindow = time.Minute

// Health checks the readiness and the restarts of the new pods. recheck is when the results can change even if no pod
// does, or 0.
//
// Terminating, terminated and unreported pods are ignored, except for a new pod that has completed while stable pods
// serve. A check is Unknown instead of Failing while the stable pods have the same problem, or the statuses may be stale.
func Health(checks rollout.Checks, newPods, stablePods []*corev1.Pod, clock Clock) (results []rollout.Result, recheck time.Duration) {
	h := &health{
		Checks: checks,
		Clock:  clock,
		fresh:  relevant(newPods),
		stable: relevant(stablePods),
	}
	results = []rollout.Result{h.readiness(), h.restarts()}
	readiness := &results[0]
	if len(h.fresh) == 0 {
		for i := range results {
			results[i].Outcome = rollout.NoData
			results[i].New = "no pods"
		}
		if slices.ContainsFunc(newPods, podstate.Active) {
			readiness.Outcome = rollout.Unknown
			readiness.New = "no node has reported on its pods"
		}
	}
	// A completed pod counts as available, and would replace a server.
	if slices.ContainsFunc(newPods, podstate.KeptCompleted) && slices.ContainsFunc(h.stable, podstate.Ready) {
		readiness.Outcome = rollout.Failing
		readiness.New = "a pod exited with code 0, while the stable pods keep running"
	}
	for i := range results {
		if results[i].Outcome == rollout.Failing && h.before(h.Current()) {
			results[i].Outcome = rollout.Unknown
		}
	}
	return results, h.recheck
}

// Recovered returns when all containers of the new pods will have run for a step's duration since their last restart, or
// the zero time. A long step needs only crashWindow, or else a large workload would never finish.
func Recovered(newPods []*corev1.Pod, duration time.Duration, clock Clock) (at time.Time) {
	h := &health{Clock: clock}
	for _, pod := range relevant(newPods) {
		for _, c := range podstate.Containers(pod) {
			if c.RestartCount > 0 && c.State.Running != nil && podstate.LastExit(&c) != nil && !podstate.Rebooted(&c) {
				at = instant.Latest(at, h.restarted(pod, &c).Add(min(duration, crashWindow)))
			}
		}
	}
	return at
}

type health struct {
	rollout.Checks
	Clock
	fresh, stable []*corev1.Pod
	recheck       time.Duration
}

// relevant returns the pods whose status says something about their revision, sorted by name.
func relevant(pods []*corev1.Pod) []*corev1.Pod {
	pods = slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool { return !podstate.Active(pod) || unreported(pod) })
	slices.SortFunc(pods, func(a, b *corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	return pods
}

// before reports whether the deadline is in the future, and if so, requests a recheck.
func (h *health) before(deadline time.Time) bool {
	h.recheck = requeue.Sooner(h.recheck, deadline.Sub(h.now))
	return h.now.Before(deadline)
}

// compareWithStable returns the outcome if bad new pods exceed a limit. The problem is shared if its rate among the stable pods
// is at least half of its rate among the new pods.
func (h *health) compareWithStable(bad, affectedStable int) rollout.Outcome {
	if affectedStable > 0 && 2*affectedStable*len(h.fresh) >= bad*len(h.stable) {
		return rollout.Unknown
	}
	return rollout.Failing
}

func (h *health) readiness() rollout.Result {
	result := rollout.Result{Check: "Readiness", Outcome: rollout.Passing, New: readyText(h.fresh), Stable: readyText(h.stable)}
	var late []*corev1.Pod
	for _, pod := range h.fresh {
		if podstate.Ready(pod) {
			continue
		}
		result.Outcome = rollout.Unknown
		// The restart check decides on a crash loop, whose backoff can outlast the outage that caused it.
		looping := slices.ContainsFunc(podstate.Containers(pod), func(c corev1.ContainerStatus) bool {
			return c.RestartCount > h.MaxRestarts && podstate.BackingOff(&c)
		})
		if podstate.FailureOf(pod).Final || (!looping && h.timedOut(pod)) {
			late = append(late, pod)
		}
	}
	if len(late) == 0 {
		return result
	}
	affected := podstate.Count(h.stable, func(pod *corev1.Pod) bool {
		if !podstate.Ready(pod) {
			return true
		}
		// After an outage, the new pods get the whole timeout to recover.
		readySince := podstate.Changed(pod, corev1.PodReady)
		recovered := pod.CreationTimestamp.Time.Before(h.started) && readySince.After(h.started)
		return recovered && h.before(readySince.Add(h.ReadyTimeout))
	})
	result.Outcome = h.compareWithStable(len(late), affected)
	if failure := podstate.FailureOf(late[0]); failure.Final {
		result.New += fmt.Sprintf("; %s has failed and does not restart%s", late[0].Name, whyCrashed(failure.Container))
		return result
	}
	result.New += fmt.Sprintf("; %s was not ready within %s%s", late[0].Name, h.ReadyTimeout, whyUnready(late[0]))
	return result
}

// timedOut reports whether an unready pod has exceeded the ready timeout.
func (h *health) timedOut(pod *corev1.Pod) bool {
	reportedSince, reported := ReportedSince(pod)
	if !reported {
		return false
	}
	start := instant.Latest(
		reportedSince,
		pod.CreationTimestamp.Time,
		podstate.Changed(pod, corev1.PodScheduled),
		podstate.Changed(pod, corev1.PodReady),
		podstate.Changed(pod, corev1.PodReadyToStartContainers),
	)
	return !h.before(h.Deadline(start, h.ReadyTimeout))
}

func (h *health) restarts() rollout.Result {
	result := rollout.Result{Check: "Restarts", Outcome: rollout.Passing, New: restartText(h.fresh), Stable: restartText(h.stable)}
	var last time.Time
	var example string
	crashing := podstate.Count(h.fresh, func(pod *corev1.Pod) bool {
		return slices.ContainsFunc(podstate.Containers(pod), func(c corev1.ContainerStatus) bool {
			at := h.crashed(&c)
			if c.RestartCount <= h.MaxRestarts || at.Before(h.started) || podstate.Rebooted(&c) {
				return false
			}
			if !podstate.BackingOff(&c) && !h.before(h.restarted(pod, &c).Add(crashWindow)) {
				return false
			}
			if at.After(last) {
				last = at
				example = fmt.Sprintf("; container %s of %s exceeded the limit of %d%s", c.Name, pod.Name, h.MaxRestarts, whyCrashed(&c))
			}
			return true
		})
	})
	if crashing == 0 {
		return result
	}
	affected := podstate.Count(h.stable, func(pod *corev1.Pod) bool {
		return slices.ContainsFunc(podstate.Containers(pod), func(c corev1.ContainerStatus) bool {
			recently := podstate.BackingOff(&c) || h.restarted(pod, &c).After(last.Add(-crashWindow))
			return c.RestartCount > 0 && recently
		})
	})
	result.Outcome = h.compareWithStable(crashing, affected)
	result.New += example
	return result
}

// crashed returns when the container last failed, or now if that is unknown.
func (h *health) crashed(c *corev1.ContainerStatus) time.Time {
	if t := podstate.LastExit(c); t != nil && !t.FinishedAt.IsZero() {
		return t.FinishedAt.Time
	}
	return h.now
}

// restarted returns when the container started after its last failure. Waking from sleep is not a restart.
func (h *health) restarted(pod *corev1.Pod, c *corev1.ContainerStatus) time.Time {
	if c.State.Running != nil && !podstate.SleptSince(pod, h.crashed(c)) {
		return instant.Latest(h.crashed(c), c.State.Running.StartedAt.Time)
	}
	return h.crashed(c)
}
