// Package observe decides when the pods of a deployed workload have proven to work: after an unbroken period without an exit.
// It has no I/O and no clock.
package observe

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/rollback"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
)

const (
	// patience is how long a container may keep exiting, as it does while its database starts. The next exit is a failure.
	patience = 25 * time.Second
	// maxBackoff is how long a container that has exited may take to run again.
	maxBackoff = time.Minute
	// steadyRun is the length from which a run is not a part of a crash loop.
	steadyRun = time.Minute
	// precision is that of the times in a pod's status.
	precision = time.Second
)

// Period returns how long a client observes a workload's pods. The controller of a checked rollout has already observed an
// update for the workload's own period.
func Period(workload metav1.Object, standard time.Duration) time.Duration {
	if workload.GetAnnotations()[rollout.StrategyAnnotation] != "" {
		return min(standard, rollback.Observation)
	}
	return standard
}

// Doubt is a container that has not proven to work.
type Doubt struct {
	Pod       *corev1.Pod
	Container *corev1.ContainerStatus
	// Init is true for an init container or a sidecar.
	Init bool
	// Exit is the container's last exit, or nil.
	Exit *corev1.ContainerStateTerminated
	// Failed is true if the container keeps exiting, or has failed for the last time. Otherwise it needs more time.
	Failed bool
}

// Failure describes the exit.
func (d Doubt) Failure() podstate.Failure {
	return podstate.Failure{Cause: podstate.CauseOfExit(d.Exit), Container: d.Container, Init: d.Init, Exit: d.Exit}
}

// Observer follows the pods of one workload. The zero value is ready to use.
//
// The nodes' clocks decide only on what has happened before the first call, so that a pod that has long been stable causes no delay.
type Observer struct {
	histories map[containerID]*history
}

type containerID struct {
	pod  types.UID
	name string
}

// Observe takes the present pods of the workload's current template, and returns their containers that have neither
// completed nor run for the period. It ignores the pods that sleep, have terminated or are terminating.
func (o *Observer) Observe(pods []*corev1.Pod, period time.Duration, now time.Time) (doubts []Doubt) {
	isFirst := o.histories == nil
	previous := o.histories
	o.histories = map[containerID]*history{}
	for _, pod := range pods {
		if !podstate.Active(pod) || podsleep.Sleeping(pod) || !podstate.Woke(pod).IsZero() {
			continue
		}
		for i, status := range podstate.Containers(pod) {
			c := container{pod: pod, status: &status, isInit: i < len(pod.Status.InitContainerStatuses)}
			if c.hasEnded() {
				continue
			}
			id := containerID{pod.UID, status.Name}
			h := previous[id]
			if h == nil {
				h = &history{}
			}
			o.histories[id] = h
			h.record(c, now, isFirst)
			if !h.prove(c, period, now) {
				doubts = append(doubts, Doubt{Pod: pod, Container: c.status, Init: c.isInit, Exit: c.lastExit(), Failed: h.hasFailed(c, now)})
			}
		}
	}
	return doubts
}

// history is what an Observer has seen of one container.
type history struct {
	// exits counts the container's exits.
	exits int32
	// since is when the unbroken run began. It is zero while the container does not run, or is not ready.
	since time.Time
	// firstExit and lastExit are when exits were noticed, since the container last proved to work.
	firstExit, lastExit time.Time
}

func (h *history) record(c container, now time.Time, isFirst bool) {
	if exits := c.exits(); exits != h.exits {
		h.exits = exits
		h.since = time.Time{}
		h.lastExit = now
		if h.firstExit.IsZero() {
			h.firstExit = now
		}
	}
	switch {
	case !c.works():
		h.since = time.Time{}
	case isFirst && c.worksSince().Before(now):
		h.since = c.worksSince()
	case h.since.IsZero():
		h.since = now
	}
}

// prove reports whether the present run is long enough, and then forgives the earlier exits.
func (h *history) prove(c container, period time.Duration, now time.Time) bool {
	if h.since.IsZero() || now.Sub(h.since) < max(period, c.loopLength()) {
		return false
	}
	h.firstExit = time.Time{}
	h.lastExit = time.Time{}
	return true
}

func (h *history) hasFailed(c container, now time.Time) bool {
	if h.firstExit.IsZero() || c.lastExit() == nil {
		return false
	}
	isStuck := c.isDown() && now.Sub(h.lastExit) >= maxBackoff
	return isStuck || h.lastExit.Sub(h.firstExit) >= patience || podstate.FailureOfContainer(c.pod, c.status).Final
}
