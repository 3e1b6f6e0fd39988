package daemonset

import (
	"hash/crc32"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/controllermanager/internal/history"
	"github.com/musterhq/muster/services/controllermanager/internal/setrollout"
)

// census counts the pods for a checked rollout. It skips nodes that are not ready: their pods say nothing about
// the template.
func census(o Observed, past *history.Plan) setrollout.Census {
	d := &decision{Observed: o}
	placement := PlacementOf(o.Set)
	names := map[string]string{}
	for _, revision := range past.Old {
		names[revision.Labels[hashLabel]] = revision.Name
	}
	c := setrollout.Census{Pods: map[string][]*corev1.Pod{}}
	up := map[string]bool{}
	wanted := map[string]bool{}
	done := map[string]bool{}
	for _, node := range o.Nodes {
		up[node.Name] = !slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue
		})
		if run, _ := placement.On(node); run && up[node.Name] {
			wanted[node.Name] = true
		}
	}
	for _, pod := range o.Pods {
		node := nodeOf(pod)
		name := names[pod.Labels[hashLabel]]
		if pod.DeletionTimestamp != nil || !up[node] {
			continue
		}
		if d.updated(pod) {
			name = past.Current.Name
			if wanted[node] && d.available(pod) {
				done[node] = true
			}
		}
		c.Pods[name] = append(c.Pods[name], pod)
	}
	c.Want = len(wanted)
	c.Done = len(done)
	return c
}

// slotOf identifies a node in the rollout's state, in fewer bytes than its name.
func slotOf(node string) uint32 { return crc32.ChecksumIEEE([]byte(node)) }

// touch records the nodes that have or get a pod of the current template.
func touch(o Observed, plan Plan) {
	d := &decision{Observed: o}
	spec := &o.Set.Spec.Template.Spec
	for _, pod := range o.Pods {
		if d.updated(pod) {
			o.Rollout.Touch(slotOf(nodeOf(pod)), spec)
		}
	}
	for _, node := range plan.Create {
		if !o.Rollout.Reverts(slotOf(node)) {
			o.Rollout.Touch(slotOf(node), spec)
		}
	}
}

// stableSet returns the set as it would be with the stable template. The template generation belongs to the failed
// template, so it must neither match pods nor label them.
func stableSet(set *appsv1.DaemonSet, r *setrollout.Rollout) *appsv1.DaemonSet {
	stable := *set
	stable.Spec.Template = *r.Template
	stable.Annotations = maps.Clone(set.Annotations)
	delete(stable.Annotations, appsv1.DeprecatedTemplateGeneration)
	return &stable
}

// placer returns the function that places the set's pods. After a failure, a node follows the template that its
// next pod would get. A halted rollout also leaves the pods that either template allows.
func placer(o Observed) func(*corev1.Node) (run, stay bool) {
	r := o.Rollout
	current := PlacementOf(o.Set)
	haltedWithStable := r.Halted() && r.Stable != nil
	if !r.RollsBack() && !haltedWithStable {
		return current.On
	}
	stable := PlacementOf(stableSet(o.Set, r))
	if r.RollsBack() {
		return stable.On
	}
	return func(node *corev1.Node) (run, stay bool) {
		run, stay = current.On(node)
		runStable, stayStable := stable.On(node)
		if r.Reverts(slotOf(node.Name)) {
			run = runStable
		}
		return run, stay || stayStable
	}
}

// unsettled reports whether the set has a checked rollout that has not succeeded.
func unsettled(set *appsv1.DaemonSet) bool {
	return slices.ContainsFunc(set.Status.Conditions, func(c appsv1.DaemonSetCondition) bool {
		return setrollout.Unsettled(string(c.Type), c.Reason)
	})
}

func conditions(r *setrollout.Rollout, have []appsv1.DaemonSetCondition) []appsv1.DaemonSetCondition {
	from := func(c appsv1.DaemonSetCondition) metav1.Condition {
		return metav1.Condition{
			Type:               string(c.Type),
			Status:             metav1.ConditionStatus(c.Status),
			LastTransitionTime: c.LastTransitionTime,
			Reason:             c.Reason,
			Message:            c.Message,
		}
	}
	to := func(c metav1.Condition) appsv1.DaemonSetCondition {
		return appsv1.DaemonSetCondition{
			Type:               appsv1.DaemonSetConditionType(c.Type),
			Status:             corev1.ConditionStatus(c.Status),
			LastTransitionTime: c.LastTransitionTime,
			Reason:             c.Reason,
			Message:            c.Message,
		}
	}
	return setrollout.Conditions(r, have, from, to)
}
