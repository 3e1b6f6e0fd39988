package replicaset

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/failover"
	"github.com/musterhq/muster/internal/model/podstate"
)

// pairing matches the replacement pods of fast failover with their originals. An original and
// its replacement count as one replica until one of them is deleted.
type pairing struct {
	// replicas are the active pods that count towards spec.replicas.
	replicas []*corev1.Pod
	// pendingCreates counts the replicas that the cache does not show yet.
	pendingCreates int
	// replaced has the names of the originals that have a replacement.
	replaced map[string]bool
	// obsolete are the pods to delete.
	obsolete []*corev1.Pod
}

func pair(o Observed, active []*corev1.Pod, plan *Plan) pairing {
	p := pairing{pendingCreates: o.PendingCreates, replaced: map[string]bool{}}
	byName := make(map[string]*corev1.Pod, len(active))
	for _, pod := range active {
		byName[pod.Name] = pod
	}
	for _, original := range o.PendingReplacements {
		if byName[original] != nil {
			p.replaced[original] = true
			p.pendingCreates--
		}
	}
	uncounted := map[*corev1.Pod]bool{}
	for _, pod := range active {
		name := failover.Original(pod)
		if name == "" {
			continue
		}
		if loser := loserOf(o, byName[name], pod, plan); loser != nil {
			if !uncounted[loser] {
				p.obsolete = append(p.obsolete, loser)
			}
			uncounted[loser] = true
		} else if byName[name] != nil {
			uncounted[pod], p.replaced[name] = true, true
		}
	}
	for _, pod := range active {
		if !uncounted[pod] {
			p.replicas = append(p.replicas, pod)
		}
	}
	return p
}

// loserOf returns which of an original and its replacement to delete, or nil to keep both for now.
// The original is nil if it is gone or terminating.
func loserOf(o Observed, original, replacement *corev1.Pod, plan *Plan) *corev1.Pod {
	if original == nil {
		if replacement.Spec.NodeName == "" {
			return replacement // An ordinary pod takes its place, which may preempt others.
		}
		return nil
	}
	recovered := o.NodeReady(original.Spec.NodeName)
	if recovered && (podstate.ReadyReplica(original) || !podstate.ReadyReplica(replacement)) {
		return replacement
	}
	if o.available(replacement) || recovered {
		return original
	}
	if failoverDue(o, replacement, plan) {
		return replacement // Its node failed too, so the original needs another replacement.
	}
	return nil
}

// stranded returns the replicas that need a replacement now.
func (p pairing) stranded(o Observed, plan *Plan) (originals []*corev1.Pod) {
	for _, pod := range p.replicas {
		if !p.replaced[pod.Name] && failoverDue(o, pod, plan) {
			originals = append(originals, pod)
		}
	}
	return originals
}

// failoverDue reports whether fast failover starts for the pod now. If it starts later, the plan asks for
// another reconcile then.
func failoverDue(o Observed, pod *corev1.Pod, plan *Plan) bool {
	if o.FailoverIn == nil || podstate.ReadyReplica(pod) {
		return false
	}
	wait, applies := o.FailoverIn(pod)
	if applies && wait > 0 {
		plan.requeue(wait)
	}
	return applies && wait <= 0
}
