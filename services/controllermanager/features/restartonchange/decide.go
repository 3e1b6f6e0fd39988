package restartonchange

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/services/controllermanager/internal/requeue"
)

// stallAfter is how long a restart may go without a new pod, in addition to minReadySeconds.
const stallAfter = 2 * time.Minute

// plan is the next step of a restart.
type plan struct {
	delete []*corev1.Pod
	// The pods in mark get the state.
	mark  []*corev1.Pod
	state configrestart.State
	// done is true when all pods are current and available.
	done bool
	// waiting is an ordinary reason for doing nothing, and stalled is one that needs attention.
	waiting, stalled string
	requeueAfter     time.Duration
}

func (p *plan) acts() bool { return len(p.delete)+len(p.mark) > 0 }

func (p *plan) requeue(after time.Duration) { p.requeueAfter = requeue.Sooner(p.requeueAfter, after) }

// census groups a workload's active pods, each group in the order of replacement.
type census struct {
	// outdated are all pods with an old configuration. surging, unready and serving are the replaceable ones that
	// have asked for a replacement, that are not ready, and that are available.
	outdated, surging, unready, serving []*corev1.Pod
	// starting are the current pods that are not available.
	starting    []*corev1.Pod
	isAvailable map[*corev1.Pod]bool
	active      int
	// replaceable counts the outdated pods that are not below a partition.
	replaceable int
}

func count(w *workload, p *plan, now time.Time) census {
	c := census{isAvailable: map[*corev1.Pod]bool{}}
	for _, pod := range w.pods {
		if !podstate.Replica(pod) {
			continue
		}
		c.active++
		available, wait := podstate.Available(pod, w.minReadySeconds, now)
		if p.requeue(wait); available {
			c.isAvailable[pod] = true
		}
		state := configrestart.StateOf(pod)
		if state == configrestart.Current {
			if !available {
				c.starting = append(c.starting, pod)
			}
			continue
		}
		if c.outdated = append(c.outdated, pod); !w.replaceable(pod) {
			continue
		}
		c.replaceable++
		switch {
		case state == configrestart.Surge:
			c.surging = append(c.surging, pod)
		case !podstate.ReadyReplica(pod):
			c.unready = append(c.unready, pod)
		case available:
			c.serving = append(c.serving, pod)
		}
	}
	return c
}

// decide returns the next step.
func decide(w *workload, r *record, now time.Time) plan {
	var p plan
	c := count(w, &p, now)
	switch {
	case len(c.outdated) == 0 && len(c.isAvailable) >= w.desired:
		p.done = true
	case len(c.outdated) > 0 && w.hold != "":
		p.waiting = w.hold
	case len(c.outdated) > 0 && r.suspect(w.failed):
		p.stalled = "a rollout failed after the change, so the remaining pods keep the previous configuration"
	case w.recreate && !w.rolling && !w.busy:
		p.mark, p.state = slices.DeleteFunc(slices.Clone(c.outdated), func(pod *corev1.Pod) bool {
			return configrestart.StateOf(pod) == configrestart.Recreate
		}), configrestart.Recreate
	case !w.recreate:
		if p.delete = c.replaceUnready(w, r.Began); len(p.delete) == 0 && !w.rolling && !w.busy {
			c.replaceAvailable(w, &p)
		}
	}
	if !p.done && !p.acts() && p.waiting == "" && p.stalled == "" {
		c.explain(w, &p, r.Last, now)
	}
	return p
}

// replaceUnready selects outdated pods that do not serve. This is how a corrected configuration ends a stall, also
// that of a rollout.
func (c *census) replaceUnready(w *workload, began time.Time) []*corev1.Pod {
	pods := slices.DeleteFunc(slices.Clone(c.unready), func(pod *corev1.Pod) bool { return (w.rolling || w.busy) && !w.keepsRevision(pod) })
	if w.ordered {
		// The StatefulSet recreates a pod only if all lower ordinals are available.
		next := w.firstOrdinal
		for _, pod := range slices.Backward(w.pods) {
			if c.isAvailable[pod] && ordinal(pod) == next {
				next++
			}
		}
		// A pod from before the restart may be recovering or migrating its data, unless it keeps failing.
		return slices.DeleteFunc(pods, func(pod *corev1.Pod) bool {
			return ordinal(pod) != next || pod.CreationTimestamp.Add(quietPeriod).Before(began) && failure(pod) == ""
		})
	}
	// Unready pods may recover, so no more are in transition than in a rolling update.
	inTransition := w.desired - (c.active - len(c.surging) - len(c.starting))
	return first(pods, w.surge+w.unavailable-inTransition)
}

// replaceAvailable deletes pods within maxUnavailable, and requests replacements for others within maxSurge.
func (c *census) replaceAvailable(w *workload, p *plan) {
	// Available pods beyond the desired number are for the pods' owner to delete.
	lacking := max(0, w.desired-len(c.isAvailable))
	if w.ordered && lacking > 0 {
		return
	}
	rest := c.serving
	pending := podstate.Count(c.starting, func(pod *corev1.Pod) bool { return pod.Status.Phase == corev1.PodPending })
	// The owner deletes surging pods from its cache, and may not have seen a deletion by this controller. So only one of
	// the two deletes at a time.
	switch {
	case len(c.surging) == 0:
		p.delete = first(c.serving, w.unavailable-lacking)
		rest = c.serving[len(p.delete):]
	case pending >= len(c.surging), w.rejected && len(c.starting) == pending && c.active <= w.desired:
		// No replacement has started. They may need the ports, capacity or quota of these pods.
		p.delete = first(c.surging, w.unavailable-lacking)
	}
	p.mark, p.state = first(rest, w.surge-max(len(c.surging), c.active-w.desired)), configrestart.Surge
}

// explain finds out why there is nothing to do.
func (c *census) explain(w *workload, p *plan, changed, now time.Time) {
	if w.rolling && c.replaceable > 0 {
		p.waiting = "a rollout is in progress"
		return
	}
	if len(c.outdated) > 0 && c.replaceable == 0 && len(c.isAvailable) >= w.desired {
		p.waiting = "they are below the partition"
		return
	}
	progress := changed
	for _, pod := range w.pods {
		if pod.CreationTimestamp.After(progress) {
			progress = pod.CreationTimestamp.Time
		}
	}
	for _, pod := range c.starting {
		if reason := failure(pod); reason != "" {
			p.stalled = fmt.Sprintf("pod %s is not ready (%s)", pod.Name, reason)
			return
		}
	}
	if left := progress.Add(stallAfter + time.Duration(w.minReadySeconds)*time.Second).Sub(now); left > 0 {
		p.requeue(left)
	} else if unready := slices.Concat(c.starting, c.unready); len(unready) > 0 {
		p.stalled = fmt.Sprintf("pod %s is not ready", unready[0].Name)
	} else {
		p.stalled = "a replacement pod has not been created"
	}
}

// failure returns the reason for which one of the pod's containers keeps failing, or "".
func failure(pod *corev1.Pod) string {
	if f := podstate.FailureOf(pod); f.Persistent() && f.Cause != podstate.ImagePull && f.Cause != podstate.Other {
		return f.Reason
	}
	return ""
}

func first(pods []*corev1.Pod, n int) []*corev1.Pod { return pods[:max(0, min(n, len(pods)))] }
