// Package daemonset implements the DaemonSet controller, which runs one pod on each eligible node and
// performs rolling updates. Decide is pure; the Controller applies its plans.
package daemonset

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/services/controllermanager/internal/replacement"
	"github.com/musterhq/muster/services/controllermanager/internal/requeue"
	"github.com/musterhq/muster/services/controllermanager/internal/setrollout"
)

var kind = appsv1.SchemeGroupVersion.WithKind("DaemonSet")

// Observed is the input of Decide, which does not modify it.
type Observed struct {
	Set *appsv1.DaemonSet
	// Nodes are all nodes of the cluster.
	Nodes []*corev1.Node
	// Pods are the set's pods, including terminated and terminating ones, with pending creations and
	// deletions applied.
	Pods []*corev1.Pod
	// Hashes has the hash of each revision, and is true for those with the current template.
	Hashes map[string]bool
	// Wait returns the remaining backoff before a node's failed pod is replaced.
	Wait func(node string) time.Duration
	// Rollout is nil unless the set asks for checked rollouts.
	Rollout *setrollout.Rollout
	// Restart is nil unless a pod is due after a configuration change.
	Restart *replacement.Guards
	// Now is the current time.
	Now time.Time
}

// Event is an event to record on the set.
type Event struct{ Type, Reason, Message string }

// Plan lists the changes to apply.
type Plan struct {
	// Create lists the nodes that need a pod.
	Create []string
	// Delete lists the pods to delete.
	Delete []*corev1.Pod
	// Failed lists the nodes whose failed pod is in Delete.
	Failed []string
	// Status is the desired status.
	Status appsv1.DaemonSetStatus
	// Events to record.
	Events []Event
	// RequeueAfter is the delay until the next reconcile, or 0 for none.
	RequeueAfter time.Duration
}

// nodePods are the set's pods that stay on one node.
type nodePods struct {
	node string
	run  bool
	// old is the active pod with an old template or configuration, and new is its successor.
	old, new *corev1.Pod
	// waits is true while a failed pod is in backoff.
	waits bool
	// outdated is true if the node gets no new pods, so that an update must not remove its old pod.
	outdated bool
}

// decision is the working state of Decide.
type decision struct {
	Observed
	surges bool
	gate   replacement.Gate
	// unreadyRestarts is how many more unready pods a restart may replace now.
	unreadyRestarts int
	// restartsHalted is true if the rolling update serves only a restart, because the rollout has halted.
	restartsHalted bool
	plan           Plan
}

// Decide returns the next step for the set. It first reconciles each node's pods, and then replaces old pods
// as far as the update strategy allows.
func Decide(o Observed) (Plan, error) {
	limits, err := limitsOf(o.Set)
	if err != nil {
		return Plan{}, err
	}
	d := &decision{Observed: o, surges: limits.surges()}
	d.planRestart(limits)
	byNode := map[string][]*corev1.Pod{}
	for _, pod := range o.Pods {
		// Ignore a terminated pod that only its finalizers keep.
		if node := nodeOf(pod); node != "" && !(podstate.Terminal(pod) && pod.DeletionTimestamp != nil) {
			byNode[node] = append(byNode[node], pod)
		}
	}
	place := placer(o)
	status := newCount(o)
	var nodes []nodePods
	for _, node := range slices.SortedFunc(slices.Values(o.Nodes), func(a, b *corev1.Node) int { return cmp.Compare(a.Name, b.Name) }) {
		pods := byNode[node.Name]
		delete(byNode, node.Name)
		run, stay := place(node)
		slices.SortFunc(pods, older)
		status.add(run, pods, d.updated)
		if run || len(pods) > 0 {
			p := nodePods{node: node.Name, run: run, outdated: nodefeatures.Outdated(node)}
			nodes = append(nodes, d.manage(p, stay, pods))
		}
	}
	d.abandon(byNode)
	if rolls(o.Set) && (!o.Rollout.KeepsPods() || d.restartsHalted) {
		d.roll(nodes, limits.of(int(status.DesiredNumberScheduled)))
	}
	d.plan.Status = status.done()
	if s := &d.plan.Status; o.Rollout.Withheld() {
		// The last pod counts as updated only after the verdict.
		s.UpdatedNumberScheduled = min(s.UpdatedNumberScheduled, max(s.DesiredNumberScheduled-1, 0))
	}
	d.requeueAfter(status.wait)
	return d.plan, nil
}

// older sorts a node's representative pod first: bound before pending, then oldest.
func older(a, b *corev1.Pod) int {
	return cmp.Or(compareTrueFirst(a.Spec.NodeName != "", b.Spec.NodeName != ""), a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
}

func compareTrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// updated reports whether a pod has the set's current revision or template generation. The
// generation keeps pods running when only the revision's hash differs, as in Kubernetes.
func (d *decision) updated(pod *corev1.Pod) bool {
	generation, ok := d.Set.Annotations[appsv1.DeprecatedTemplateGeneration]
	sameGeneration := ok && pod.Labels[generationLabel] == generation
	return sameGeneration || d.Hashes[pod.Labels[hashLabel]]
}

// wanted reports whether a pod has the revision that the nodes are moving to.
func (d *decision) wanted(pod *corev1.Pod) bool {
	if d.Rollout.RollsBack() {
		return pod.Labels[hashLabel] == d.Rollout.Stable.Labels[hashLabel]
	}
	return d.updated(pod)
}

// manage ensures that a node has one pod or none, as required, and returns the pods that stay. pods are
// sorted by age.
func (d *decision) manage(p nodePods, stay bool, pods []*corev1.Pod) nodePods {
	// Among duplicates, keep an available pod with the current configuration. Kubernetes always keeps the oldest.
	slices.SortStableFunc(pods, func(a, b *corev1.Pod) int {
		return cmp.Or(compareTrueFirst(d.available(a), d.available(b)), compareTrueFirst(!configrestart.Marked(a), !configrestart.Marked(b)))
	})
	vacant := p.run
	for _, pod := range pods {
		switch {
		case pod.DeletionTimestamp != nil:
			// Only with maxSurge may the next pod overlap with a terminating one.
			vacant = vacant && d.surges
		case !stay, !p.run && pod.Spec.NodeName == "":
			// A pending pod for a tainted node would wait forever and block the rollout.
			d.delete(pod)
		case podstate.Spent(pod):
			if !d.replace(p.node, pod) {
				p.waits = true
			}
			vacant = vacant && d.surges
		case !p.outdated && d.replacesUnready(pod):
			d.delete(pod)
			vacant = vacant && d.surges
		case !d.keep(&p, pod):
			d.delete(pod)
		}
	}
	if vacant && !p.waits && p.old == nil && p.new == nil {
		d.plan.Create = append(d.plan.Create, p.node)
	}
	return p
}

// replacesUnready reports whether a retry or a restart replaces a pod that does not serve. The rolling update replaces
// the unready pods of other revisions.
func (d *decision) replacesUnready(pod *corev1.Pod) bool {
	retried := rolls(d.Set) && d.Rollout.Replaces(pod) && d.wanted(pod)
	return retried || d.restartsUnready(pod)
}

// keep retains the pod if its slot is free. A node has one slot or, with maxSurge, one for the old template
// and one for the new.
func (d *decision) keep(p *nodePods, pod *corev1.Pod) bool {
	if !d.surges && (p.old != nil || p.new != nil) {
		return false
	}
	slot := &p.old
	if !d.isOld(pod) {
		slot = &p.new
	}
	if *slot != nil {
		return false
	}
	*slot = pod
	return true
}

// replace deletes a terminated pod so that it is recreated, and reports whether it did. Repeated failures
// back off, to avoid a hot loop on a node that rejects the pod.
func (d *decision) replace(node string, pod *corev1.Pod) bool {
	if pod.Status.Phase == corev1.PodSucceeded {
		d.event(corev1.EventTypeNormal, "SucceededDaemonPod", "Found succeeded daemon pod %s/%s on node %s, will try to delete it", pod.Namespace, pod.Name, node)
		d.delete(pod)
		return true
	}
	if wait := d.Wait(node); wait > 0 {
		d.requeueAfter(wait)
		return false
	}
	d.event(corev1.EventTypeWarning, "FailedDaemonPod", "Found failed daemon pod %s/%s on node %s, will try to kill it", pod.Namespace, pod.Name, node)
	d.plan.Failed = append(d.plan.Failed, node)
	d.delete(pod)
	return true
}

// abandon deletes the pending pods for deleted nodes. The pod garbage collector deletes the bound ones.
func (d *decision) abandon(byNode map[string][]*corev1.Pod) {
	for _, pods := range byNode {
		for _, pod := range pods {
			if pod.Spec.NodeName == "" && pod.DeletionTimestamp == nil {
				d.delete(pod)
			}
		}
	}
}

func (d *decision) delete(pod *corev1.Pod) { d.plan.Delete = append(d.plan.Delete, pod) }

func (d *decision) event(kind, reason, format string, args ...any) {
	d.plan.Events = append(d.plan.Events, Event{Type: kind, Reason: reason, Message: fmt.Sprintf(format, args...)})
}

// requeueAfter requests another reconcile after a delay, unless one is due sooner.
func (d *decision) requeueAfter(after time.Duration) {
	d.plan.RequeueAfter = requeue.Sooner(d.plan.RequeueAfter, after)
}
