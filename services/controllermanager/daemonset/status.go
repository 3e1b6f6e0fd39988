package daemonset

import (
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/services/controllermanager/internal/requeue"
)

// count accumulates the status, node by node.
type count struct {
	appsv1.DaemonSetStatus
	minReady int32
	now      time.Time
	wait     time.Duration // until the next pod is available; 0 for none
}

// newCount initializes the status fields that are not counters.
func newCount(o Observed) *count {
	status := appsv1.DaemonSetStatus{
		ObservedGeneration: o.Set.Generation,
		CollisionCount:     o.Set.Status.CollisionCount,
		Conditions:         o.Set.Status.Conditions,
	}
	return &count{DaemonSetStatus: status, minReady: o.Set.Spec.MinReadySeconds, now: o.Now}
}

// add counts a node. Its first pod represents it.
func (c *count) add(run bool, pods []*corev1.Pod, updated func(*corev1.Pod) bool) {
	switch {
	case !run && len(pods) > 0:
		c.NumberMisscheduled++
	case run:
		c.DesiredNumberScheduled++
	}
	if !run || len(pods) == 0 {
		return
	}
	c.CurrentNumberScheduled++
	if updated(pods[0]) {
		c.UpdatedNumberScheduled++
	}
	if podstate.ReadyReplica(pods[0]) {
		c.NumberReady++
	}
	if available, _ := podstate.Available(pods[0], c.minReady, c.now); available {
		c.NumberAvailable++
	}
	for _, pod := range pods {
		_, wait := podstate.Available(pod, c.minReady, c.now)
		c.wait = requeue.Sooner(c.wait, wait)
	}
}

func (c *count) done() appsv1.DaemonSetStatus {
	c.NumberUnavailable = c.DesiredNumberScheduled - c.NumberAvailable
	return c.DaemonSetStatus
}
