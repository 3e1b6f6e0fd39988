package plan

import (
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
)

const (
	// ServeTime is how long released connections can delay a termination. A server that is stopped earlier may not have
	// accepted them yet.
	ServeTime = 5 * time.Second
	// ClientPoll is how often a deleted pod checks whether it still has clients.
	ClientPoll = 100 * time.Millisecond
)

// deletion decides whether a deleted pod terminates now. The grace period of a pod that serves its clients first begins
// afterwards, unless the deletion has shortened it. The containers may have to stop before they can wake.
func (o *Observed) deletion() Plan {
	if o.Gone { // The pod was force-deleted.
		return Plan{Step: Terminate}
	}
	grace := podspec.GracePeriod(o.Pod)
	serve := Plan{Step: ServeClients, Deadline: o.Sleep.DeletedAt.Add(grace)}
	if hurried(o.Pod) {
		serve.GraceBegan = o.Sleep.DeletedAt
	} else {
		serve.Deadline = serve.Deadline.Add(podsleep.WakeTimeout + ServeTime)
	}
	if o.owesClients() && o.Now.Before(serve.Deadline) {
		return serve
	}
	return Plan{Step: Terminate, Grace: grace}
}

// owesClients reports whether a deleted pod must keep running, because an awake pod would already have served the
// connections that it holds or has just released.
func (o *Observed) owesClients() bool {
	s := &o.Sleep
	switch {
	case o.Failure != nil || podstate.Terminal(o.Pod):
		return false
	case s.Phase != Awake:
		return s.Called || o.Now.Sub(s.DeletedAt) < lateClients(o.Pod)
	}
	return s.ClientsIdle != nil && *s.ClientsIdle < 2*ClientPoll
}

// lateClients returns how long a deleted pod that sleeps waits for connections from proxies that have not seen the deletion.
// An awake pod would serve them during the sleep of its preStop hook.
func lateClients(pod *corev1.Pod) time.Duration {
	wait := time.Second
	for _, c := range podspec.LongRunning(pod) {
		if l := c.Lifecycle; l != nil && l.PreStop != nil && l.PreStop.Sleep != nil {
			wait = max(wait, min(time.Duration(l.PreStop.Sleep.Seconds)*time.Second, podspec.GracePeriod(pod)))
		}
	}
	return wait
}

// hurried reports whether the pod was deleted with less than its own grace period.
func hurried(pod *corev1.Pod) bool {
	own := ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)
	return podspec.GracePeriod(pod) < time.Duration(own)*time.Second
}

// TerminationOrder groups the running containers in the order in which they are stopped: the regular containers, and
// then the sidecars one at a time in reverse order. If pod is nil, as for an orphan, all are stopped together.
func TerminationOrder(pod *corev1.Pod, all []runtime.Container) [][]runtime.Container {
	position := map[string]int{} // of sidecars, from 1; -1 is ephemeral, 0 any other container
	if pod != nil {
		for _, c := range podspec.Ephemeral(&pod.Spec) {
			position[c.Name] = -1
		}
		for i := range pod.Spec.InitContainers {
			if c := &pod.Spec.InitContainers[i]; restart.Sidecar(c) {
				position[c.Name] = len(pod.Spec.InitContainers) - i
			}
		}
	}
	groups := map[int][]runtime.Container{}
	for _, c := range all {
		if at := position[c.Name]; c.State == runtime.Running {
			groups[at] = append(groups[at], c)
		}
	}
	var out [][]runtime.Container
	for _, at := range slices.Sorted(maps.Keys(groups)) {
		out = append(out, groups[at])
	}
	return out
}
