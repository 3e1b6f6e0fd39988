package verdict

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/instant"
)

// statusDelay is how long agents need to report on their pods after an outage of the servers.
const statusDelay = 10 * time.Second

// Clock decides, together with ReportedSince, which time counts in the checks of one attempt. See DESIGN.md.
type Clock struct {
	// started is when the attempt began, and current is when the pods' statuses are up to date.
	started, current, now time.Time
}

// NewClock returns the clock of an attempt. elected is when the controller manager became the leader.
func NewClock(started, elected, now time.Time) Clock {
	c := Clock{started: started, now: now}
	if elected.After(started.Add(time.Second)) { // The stored start is truncated to seconds.
		c.current = elected.Add(statusDelay)
	}
	return c
}

// WithEarlierAttempts returns a clock on which the time before the attempt counts too.
func (c Clock) WithEarlierAttempts() Clock {
	c.started = time.Time{}
	return c
}

// Current returns the earliest time for a verdict. Until then, the pods' statuses may date from before an outage of
// the servers.
func (c Clock) Current() time.Time { return c.current }

// Deadline returns the end of a period that begins at start, or with the attempt if that is later.
func (c Clock) Deadline(start time.Time, period time.Duration) time.Time {
	return instant.Latest(instant.Latest(start, c.started).Add(period), c.current)
}

// ReportedSince returns the end of the last reboot of the pod's node, or the zero time if the status shows no reboot.
// reported is false while the pod is not scheduled, its node is lost or has not reported on it, or the reboot lasts.
//
// The return of a lost node is not included, because it is a transition of the pod's Ready condition.
func ReportedSince(pod *corev1.Pod) (since time.Time, reported bool) {
	if !podstate.Active(pod) {
		return time.Time{}, true // Its status is final.
	}
	if unreported(pod) {
		return time.Time{}, false
	}
	ready := podstate.Ready(pod)
	for _, c := range podstate.Containers(pod) {
		if !podstate.Rebooted(&c) {
			continue
		}
		if ready && podstate.SleptSince(pod, podstate.LastExit(&c).FinishedAt.Time) {
			continue // The container's start is that of a wake.
		}
		if c.State.Running != nil {
			since = instant.Latest(since, c.State.Running.StartedAt.Time)
		} else if !ready {
			return resumedAt(pod, podstate.LastExit(&c).FinishedAt.Time)
		}
	}
	return since, true
}

// resumedAt is ReportedSince for a pod with a container that has not started since the reboot stopped it. The reboot
// has ended if an init container runs, or if the node has found that a container cannot start.
func resumedAt(pod *corev1.Pod, stopped time.Time) (since time.Time, reported bool) {
	for _, c := range pod.Status.InitContainerStatuses {
		if c.State.Running != nil && c.State.Running.StartedAt.After(stopped) {
			return c.State.Running.StartedAt.Time, true
		}
	}
	if f := podstate.FailureOf(pod); f.Persistent() && !podstate.BackingOff(f.Container) {
		return instant.Latest(stopped, podstate.Changed(pod, corev1.PodReadyToStartContainers)), true
	}
	return time.Time{}, false
}

// AnyReportedSince returns the earliest ReportedSince of the replicas among the pods. reported is false if no node
// reports on a replica.
func AnyReportedSince(pods []*corev1.Pod) (since time.Time, reported bool) {
	for _, pod := range pods {
		podSince, podReported := ReportedSince(pod)
		if !podReported || !podstate.Replica(pod) {
			continue
		}
		if !reported || podSince.Before(since) {
			since = podSince
		}
		reported = true
	}
	return since, reported
}

// unreported reports whether the pod is not scheduled, or its node is lost or has never reported on it.
func unreported(pod *corev1.Pod) bool {
	silent := podstate.Condition(pod, corev1.PodReady) == nil && len(podstate.Containers(pod)) == 0
	unschedulable := podstate.FailureOf(pod).Cause == podstate.Unschedulable
	return silent || unschedulable || podstate.NodeLost(pod)
}
