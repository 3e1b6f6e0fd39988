// Package statefulset implements the StatefulSet controller, whose pods have stable names and
// PersistentVolumeClaims (PVCs). Decide is pure; the Controller applies its plans.
package statefulset

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
	"github.com/musterhq/muster/services/controllermanager/internal/replacement"
	"github.com/musterhq/muster/services/controllermanager/internal/requeue"
	"github.com/musterhq/muster/services/controllermanager/internal/setrollout"
)

var kind = appsv1.SchemeGroupVersion.WithKind("StatefulSet")

// burst is the most pods created in one reconcile.
const burst = 500

// Revision is a current or former pod template of the set.
type Revision struct {
	Name     string
	Template *corev1.PodTemplateSpec
}

// Observed is the input of Decide, which does not modify it.
type Observed struct {
	Set *appsv1.StatefulSet
	// Pods are the set's pods, including terminated and terminating ones, with pending creations and
	// deletions applied.
	Pods []*corev1.Pod
	// Claim returns the claim of that name in the set's namespace, nil for none.
	Claim func(name string) *corev1.PersistentVolumeClaim
	// Update is the revision of the set's template. Current is the one before it until all
	// pods are updated, and the same one from then on.
	Current, Update Revision
	// Wait returns the remaining backoff before an ordinal's terminated pod is replaced.
	Wait func(ordinal int) time.Duration
	// Rollout is nil unless the set asks for checked rollouts.
	Rollout *setrollout.Rollout
	// Restart is nil unless a pod is due after a configuration change.
	Restart *replacement.Guards
	// Now is the current time.
	Now time.Time
}

// Event is an event to record on the set.
type Event struct {
	Type, Reason, Message string
	Findings              []finding.Finding
}

// Plan lists the changes to apply, in this order.
type Plan struct {
	// Claims lists the missing PVCs, and Owners the PVCs that need new owner references.
	Claims, Owners []*corev1.PersistentVolumeClaim
	// Relabel lists the pods with incorrect identity labels.
	Relabel []*corev1.Pod
	// Delete lists the pods to delete.
	Delete []*corev1.Pod
	// Ended lists the ordinals whose terminated pod is in Delete.
	Ended []int
	// Create lists the pods that are missing, the lowest ordinal first.
	Create []*corev1.Pod
	// Status is the desired status.
	Status appsv1.StatefulSetStatus
	// Events to record.
	Events []Event
	// RequeueAfter is the delay until the next reconcile, or 0 for none.
	RequeueAfter time.Duration
}

// decision is the working state of Decide.
type decision struct {
	Observed
	ordered bool
	// first is the lowest ordinal, end the one after the highest.
	first, end int
	// members are the pods that the set should have, by ordinal; surplus are the others,
	// the highest ordinal first.
	members map[int]*corev1.Pod
	surplus []*corev1.Pod
	// blocked is set when a pod lacks one of the set's claims.
	blocked bool
	gate    replacement.Gate
	// unreadyRestarts is how many more unready pods a restart may replace now.
	unreadyRestarts int
	// bytes is the encoded size of the pods and PVCs that the plan creates.
	bytes int
	plan  Plan
}

// Decide returns the next step for the set: it scales up, then scales down, and then replaces old pods as far
// as the update strategy allows. With OrderedReady, it changes one pod at a time and waits for its
// predecessors to be available. A set that is being deleted only gets a status.
func Decide(o Observed) (Plan, error) {
	limits, err := limitsOf(o.Set)
	if err != nil {
		return Plan{}, err
	}
	d := &decision{Observed: o, ordered: o.Set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement, members: map[int]*corev1.Pod{}}
	d.first, d.end = ordinals(o.Set)
	for _, pod := range o.Pods {
		ordinal, ok := ordinalOf(o.Set, pod.Name)
		switch {
		case !ok:
		case d.member(ordinal):
			d.members[ordinal] = pod
		default:
			d.surplus = append(d.surplus, pod)
		}
	}
	slices.SortFunc(d.surplus, func(a, b *corev1.Pod) int { return cmp.Compare(d.ordinal(b), d.ordinal(a)) })
	if o.Rollout.Withheld() && o.Rollout.Stable != nil && o.Current.Name == o.Update.Name {
		d.Current = d.stable() // The update completed while the set had no pods.
	}
	d.plan.Status = d.status(limits)
	if o.Set.DeletionTimestamp != nil {
		return d.plan, nil
	}
	if o.Rollout.RollsBack() {
		d.Update = d.stable()
	}
	d.planRestart(limits)
	if d.scaleUp(limits) && d.scaleDown() {
		d.roll(limits)
	}
	return d.plan, nil
}

// ordinals returns the set's half-open range of ordinals.
func ordinals(set *appsv1.StatefulSet) (first, end int) {
	if set.Spec.Ordinals != nil {
		first = int(set.Spec.Ordinals.Start)
	}
	return first, first + int(ptr.Deref(set.Spec.Replicas, 1))
}

// ordinal returns the ordinal of one of the set's pods.
func (d *decision) ordinal(pod *corev1.Pod) int {
	n, _ := ordinalOf(d.Set, pod.Name)
	return n
}

// member reports whether the set should have a pod of the ordinal.
func (d *decision) member(ordinal int) bool { return d.first <= ordinal && ordinal < d.end }

// scaleUp ensures an available pod for each ordinal, and reports whether to continue.
func (d *decision) scaleUp(l limits) bool {
	for ordinal := d.first; ordinal < d.end && !d.full(); ordinal++ {
		available := d.syncPod(ordinal, l)
		if d.ordered && !available {
			return false
		}
	}
	return !d.blocked
}

// full reports whether the plan creates as much as one reconcile may. The watch events trigger the next one.
func (d *decision) full() bool { return len(d.plan.Create) >= burst || d.bytes >= batch.MaxBytes }

// syncPod reconciles the pod of an ordinal, and reports whether it is available. A replacement is only
// created after the old pod is gone, so there are never two.
func (d *decision) syncPod(ordinal int, l limits) bool {
	pod := d.members[ordinal]
	if pod == nil {
		d.create(ordinal, l)
		return false
	}
	d.syncClaimOwners(ordinal, pod)
	switch {
	case pod.DeletionTimestamp != nil:
		return false
	case podstate.Terminal(pod):
		d.replaceEnded(ordinal, pod)
		return false
	case !hasClaims(d.Set, pod, ordinal):
		// A new pod would start with an empty volume, so only a user may delete this pod.
		d.blocked = true
		d.plan.Events = append(d.plan.Events, Event{
			Type:     corev1.EventTypeWarning,
			Reason:   "FailedUpdate",
			Message:  "Pod " + pod.Name + " lacks a volume of volumeClaimTemplates: copy its data if you need it, then delete the pod",
			Findings: []finding.Finding{{Code: finding.RolloutBlocked, Subject: finding.Subject{Kind: "Pod", Name: pod.Name}}},
		})
	case d.updatesUnready(ordinal, pod, l), d.restartsUnready(ordinal, pod, l):
		d.delete(pod)
		return false
	case pod.Status.Phase == corev1.PodPending:
		// A PVC that the pod is waiting for may have been deleted.
		d.claims(ordinal)
	}
	if !identified(pod, ordinal) {
		relabeled := *pod
		relabeled.Labels = maps.Clone(pod.Labels)
		d.plan.Relabel = append(d.plan.Relabel, identify(&relabeled, ordinal))
	}
	return d.available(pod)
}

// create plans an ordinal's pod and PVCs. PVCs that are being deleted must be gone first.
func (d *decision) create(ordinal int, l limits) {
	leaving, complete := d.claims(ordinal)
	leaving = append(d.inherited(ordinal), leaving...)
	switch {
	case len(leaving) > 0:
		d.event(corev1.EventTypeWarning, podcontrol.ReasonCreateFailed, "Create Pod %s in StatefulSet %s failed error: pvc %s is being deleted", podName(d.Set, ordinal), d.Set.Name, leaving[0])
	case complete:
		pod := newPod(d.Set, d.revision(ordinal, l), ordinal)
		d.plan.Create = append(d.plan.Create, pod)
		d.bytes += pod.Size()
	}
}

// replaceEnded deletes a terminated pod so that it is recreated. Repeated failures back off, to avoid a hot
// loop on a node that rejects the pod.
func (d *decision) replaceEnded(ordinal int, pod *corev1.Pod) {
	if wait := d.Wait(ordinal); wait > 0 {
		d.requeueAfter(wait)
		return
	}
	d.plan.Ended = append(d.plan.Ended, ordinal)
	d.delete(pod)
}

// scaleDown deletes excess pods, and reports whether to continue.
func (d *decision) scaleDown() bool {
	for _, pod := range d.surplus {
		d.syncClaimOwners(d.ordinal(pod), pod)
	}
	if !d.ordered {
		for _, pod := range d.surplus {
			d.delete(pod)
		}
		return true
	}
	if len(d.surplus) == 0 {
		return true
	}
	// One unavailable pod may be the reason for scaling down. If other excess pods are unavailable too,
	// delete none, unless the pod runs no process because it has terminated or cannot start. The pods
	// of an unproven revision may never recover, and would block both the verdict and the rollback.
	last, rest := d.surplus[0], d.surplus[1:]
	if d.available(last) || podstate.Terminal(last) || cannotStart(last) || d.Rollout.Unproven(revisionOf(last)) ||
		!slices.ContainsFunc(rest, func(p *corev1.Pod) bool { return !d.available(p) }) {
		d.delete(last)
	}
	return false
}

// delete plans a pod's deletion, unless it is already terminating.
func (d *decision) delete(pod *corev1.Pod) {
	if pod.DeletionTimestamp == nil {
		d.plan.Delete = append(d.plan.Delete, pod)
	}
}

func (d *decision) event(kind, reason, format string, args ...any) {
	d.plan.Events = append(d.plan.Events, Event{Type: kind, Reason: reason, Message: fmt.Sprintf(format, args...)})
}

// requeueAfter requests another reconcile after a delay, unless one is due sooner.
func (d *decision) requeueAfter(after time.Duration) {
	d.plan.RequeueAfter = requeue.Sooner(d.plan.RequeueAfter, after)
}
