// Package replicaset implements the ReplicaSet and ReplicationController controllers, including fast
// failover. Decide is pure; the Controller applies its plans.
package replicaset

import (
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/internal/requeue"
)

// burst is the most pods created or deleted in one reconcile.
const burst = 500

// Observed is the input of Decide, which does not modify it.
type Observed struct {
	Set *appsv1.ReplicaSet
	// Pods are the set's pods, including terminated and terminating ones.
	Pods []*corev1.Pod
	// Related counts by node the active pods of all sets that have the same
	// owner as this one.
	Related map[string]int
	// PendingCreates counts the created pods that are not in Pods yet.
	PendingCreates int
	// PendingReplacements names the original of each replacement among those pods.
	PendingReplacements []string
	// FailoverIn reports whether fast failover applies to a pod, and the time until it starts.
	// Nil disables fast failover.
	FailoverIn func(*corev1.Pod) (wait time.Duration, applies bool)
	// NodeReady reports whether a node is Ready.
	NodeReady func(name string) bool
	// PendingDeletes reports whether a pod's deletion was requested but is not visible yet.
	PendingDeletes func(*corev1.Pod) bool
	// DelaysReplacement reports whether a terminating pod must stop before its replacement is created. It may be nil.
	DelaysReplacement func(*corev1.Pod) bool
	// Restart is nil unless a Deployment controls the set, and a pod is due after a configuration change.
	Restart *Restart
	// Numbering is nil unless the pods have numbers.
	Numbering *Numbering
	// Now is the current time.
	Now time.Time

	roster roster
}

// Plan lists the changes to apply.
type Plan struct {
	// Create is the number of pods that are missing.
	Create int
	// Replace lists the pods on unreachable nodes that get a replacement.
	Replace []*corev1.Pod
	// NewNumbers has a number for each pod of Create and then of Replace, and Numbers has those of the existing replicas.
	// Both are empty without Observed.Numbering.
	NewNumbers []int
	Numbers    numbering.Numbers
	// Delete lists the excess pods.
	Delete []*corev1.Pod
	// Status is the desired status, except for conditions.
	Status appsv1.ReplicaSetStatus
	// RequeueAfter is the time until a pod becomes available or a backoff ends, or 0.
	RequeueAfter time.Duration
}

// Decide compares the pods with the set's desired replicas.
func Decide(o Observed) Plan {
	var activePods []*corev1.Pod
	ending, writing := int32(0), 0
	for _, pod := range o.Pods {
		switch {
		case podstate.Spent(pod):
		case o.terminating(pod):
			ending++
			if o.stillWrites(pod) {
				writing++
			}
		default:
			activePods = append(activePods, pod)
		}
	}
	plan := Plan{}
	plan.Status, plan.RequeueAfter = count(o.Set, activePods, o.Now)
	plan.Status.TerminatingReplicas = &ending
	if o.Set.DeletionTimestamp != nil {
		return plan
	}
	o.roster = newRoster(o, activePods)
	plan.Numbers = o.roster.numbers
	plan.scale(o, activePods, writing)
	return plan
}

// scale plans the creations and deletions. writing counts the terminating pods that keep their places.
func (p *Plan) scale(o Observed, active []*corev1.Pod, writing int) {
	want := size(o.Set)
	pairs := pair(o, planRestart(o, active, want, p), p)
	p.Delete = append(p.Delete, pairs.obsolete...)
	missing := want - len(pairs.replicas) - pairs.pendingCreates
	if missing < 0 {
		// Pending creations cannot be ranked yet, so only observed pods are deleted.
		p.Delete = append(p.Delete, victims(o, pairs.replicas, min(-missing, burst))...)
		return
	}
	if stray := o.roster.stray(o, pairs.replicas); stray != nil {
		p.Delete = append(p.Delete, stray)
		return
	}
	missing = max(missing-writing, 0)
	stranded := pairs.stranded(o, p)
	if missing+len(stranded) == 0 || recreating(o, p) {
		return
	}
	if wait := backoff(o.Pods, missing+len(stranded), o.Now); wait > 0 {
		p.requeue(wait)
		return
	}
	p.Create = min(missing, burst)
	p.Replace = stranded[:min(len(stranded), burst-p.Create)]
	if o.Numbering == nil {
		return
	}
	p.NewNumbers = o.roster.next(o.Numbering.Pending, pairs.replicas, p.Create)
	for _, original := range p.Replace {
		p.NewNumbers = append(p.NewNumbers, p.Numbers[original.Name])
	}
}

// terminating reports whether the pod has been deleted, although the cache may not show that yet.
func (o Observed) terminating(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp != nil || (o.PendingDeletes != nil && o.PendingDeletes(pod))
}

// requeue requests another reconcile after a delay, unless one is due sooner.
func (p *Plan) requeue(wait time.Duration) {
	p.RequeueAfter = requeue.Sooner(p.RequeueAfter, wait)
}

// count sums up the active pods.
func count(rs *appsv1.ReplicaSet, pods []*corev1.Pod, now time.Time) (appsv1.ReplicaSetStatus, time.Duration) {
	s := appsv1.ReplicaSetStatus{
		Replicas:           int32(len(pods)),
		ObservedGeneration: rs.Generation,
		Conditions:         rs.Status.Conditions,
	}
	template := labels.Set(rs.Spec.Template.Labels).AsSelectorPreValidated()
	var soonest time.Duration
	for _, pod := range pods {
		if template.Matches(labels.Set(pod.Labels)) {
			s.FullyLabeledReplicas++
		}
		if !podstate.ReadyReplica(pod) {
			continue
		}
		s.ReadyReplicas++
		available, wait := podstate.Available(pod, rs.Spec.MinReadySeconds, now)
		if available {
			s.AvailableReplicas++
		}
		soonest = requeue.Sooner(soonest, wait)
	}
	return s, soonest
}

// FailureCondition sets the ReplicaFailure condition if cause is not nil, and otherwise removes it.
func FailureCondition(conditions []appsv1.ReplicaSetCondition, reason string, cause error, now time.Time) []appsv1.ReplicaSetCondition {
	var kept []appsv1.ReplicaSetCondition
	var current *appsv1.ReplicaSetCondition
	for i, c := range conditions {
		if c.Type == appsv1.ReplicaSetReplicaFailure {
			current = &conditions[i]
			continue
		}
		kept = append(kept, c)
	}
	if cause == nil {
		return kept
	}
	if current != nil && current.Status == corev1.ConditionTrue && current.Reason == reason {
		return append(kept, *current)
	}
	return append(kept, appsv1.ReplicaSetCondition{
		Type: appsv1.ReplicaSetReplicaFailure, Status: corev1.ConditionTrue,
		LastTransitionTime: metav1.NewTime(now), Reason: reason, Message: sdk.Reason(cause),
	})
}

// SameStatus reports whether a write would change nothing.
func SameStatus(a, b appsv1.ReplicaSetStatus) bool { return equality.Semantic.DeepEqual(a, b) }

// Related counts active pods by node.
func Related(pods []*corev1.Pod) map[string]int {
	byNode := map[string]int{}
	for _, pod := range pods {
		if podstate.Active(pod) && pod.Spec.NodeName != "" {
			byNode[pod.Spec.NodeName]++
		}
	}
	return byNode
}
