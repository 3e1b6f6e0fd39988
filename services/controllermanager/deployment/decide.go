// Package deployment implements the Deployment controller, which rolls out pod templates through ReplicaSets.
// Decide is pure; the Controller applies its plans.
package deployment

import (
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	model "github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/phases"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
)

var kind = appsv1.SchemeGroupVersion.WithKind("Deployment")

// Observed is the input of Decide, which does not modify it.
type Observed struct {
	Deployment *appsv1.Deployment
	// Sets are the ReplicaSets the deployment owns.
	Sets []*appsv1.ReplicaSet
	// Pods are the sets' pods, including terminated ones.
	Pods []*corev1.Pod
	// Budgets are the PodDisruptionBudgets of the namespace.
	Budgets []*policyv1.PodDisruptionBudget
	// Now is the current time, for evaluating and stamping conditions.
	Now time.Time
	// Elected is when the controller became the leader.
	Elected time.Time
	// Measure returns the latest measurement of a checked rollout. It is called only during a rollout that divides
	// traffic or has a query.
	Measure func(trial string, checks model.Checks) verdict.Measurement
	// Hold returns why a checked rollout must keep some of the pods, or "". It may be nil.
	Hold func([]*corev1.Pod) string
}

// Plan lists the changes to apply in one transaction.
type Plan struct {
	// Create is the ReplicaSet of a template that had none, or nil.
	Create *appsv1.ReplicaSet
	// Update lists the modified ReplicaSets.
	Update []*appsv1.ReplicaSet
	// Verify lists unmodified ReplicaSets on which the plan relies. The transaction must fail if they are stale.
	Verify []*appsv1.ReplicaSet
	// Delete lists the ReplicaSets beyond the history limit.
	Delete []*appsv1.ReplicaSet
	// Revision is the deployment's revision annotation, "" to leave it.
	Revision string
	// Status is the new status, nil to leave it.
	Status *appsv1.DeploymentStatus
	// Output takes effect after the plan is applied.
	phases.Output
}

// rollout is the working state of Decide. It modifies copies of the observed objects, and the differences
// become the plan.
type rollout struct {
	observed Observed
	d        *appsv1.Deployment
	now      time.Time
	newSet   *appsv1.ReplicaSet
	old      []*appsv1.ReplicaSet
	plan     Plan
	// checked is true if the Deployment has, or had, a rollout policy.
	checked bool
	// postponed is true if the template must not get the next revision yet, because that begins a checked rollout.
	postponed bool
}

// Decide returns the next step of the deployment.
func Decide(o Observed) (Plan, error) {
	r := &rollout{observed: o, d: o.Deployment.DeepCopy(), now: o.Now}
	var copies []*appsv1.ReplicaSet
	for _, rs := range o.Sets {
		rs = rs.DeepCopy()
		shareNumbering(r.d, rs)
		copies = append(copies, rs)
	}
	r.newSet = findNew(r.d, copies)
	r.old = slices.DeleteFunc(slices.Clone(copies), func(rs *appsv1.ReplicaSet) bool { return rs == r.newSet })
	if err := r.step(); err != nil {
		return Plan{}, err
	}
	r.collect(o, copies)
	return r.plan, nil
}

func (r *rollout) step() error {
	if r.d.DeletionTimestamp != nil {
		r.status(r.calculate())
		return nil
	}
	r.markPaused()
	if c := newChecked(r); c != nil {
		r.checked = true
		handled, err := c.step()
		if handled || err != nil {
			return err
		}
	}
	if r.d.Spec.Paused || r.scaled() {
		r.keepRevision()
		r.scale()
		if r.d.Spec.Paused {
			r.plan.Delete = slices.DeleteFunc(beyondHistoryLimit(r.d, r.old), r.isFallback)
		}
		r.status(r.calculate())
		return nil
	}
	if rolling(r.d) {
		return r.roll()
	}
	return r.recreate()
}

// collect adds the changed sets and the changed status to the plan.
func (r *rollout) collect(o Observed, copies []*appsv1.ReplicaSet) {
	var relied []*appsv1.ReplicaSet
	for i, before := range o.Sets {
		after := copies[i]
		switch {
		case slices.Contains(r.plan.Delete, after):
		case modified(before, after):
			r.plan.Update = append(r.plan.Update, after)
		case r.checked && (size(after) > 0 || after == r.newSet):
			relied = append(relied, after)
		}
	}
	if r.needsVerification() {
		// The status is kept even if it is unchanged, so that a stale Deployment fails the transaction too.
		r.plan.Verify = relied
	} else if r.plan.Status != nil && equality.Semantic.DeepEqual(*r.plan.Status, o.Deployment.Status) {
		r.plan.Status = nil
	}
	if r.plan.Revision == o.Deployment.Annotations[revisionAnnotation] {
		r.plan.Revision = ""
	}
}

// modified compares the fields of a set that Decide changes.
func modified(before, after *appsv1.ReplicaSet) bool {
	return size(before) != size(after) ||
		before.Spec.MinReadySeconds != after.Spec.MinReadySeconds ||
		!maps.Equal(before.Annotations, after.Annotations)
}

// needsVerification reports whether the plan changes a set or a condition of a Deployment with checked rollouts.
func (r *rollout) needsVerification() bool {
	if !r.checked {
		return false
	}
	return len(r.plan.Update) > 0 || !equality.Semantic.DeepEqual(r.plan.Status.Conditions, r.observed.Deployment.Status.Conditions)
}

// all returns every set, the new one last.
func (r *rollout) all() []*appsv1.ReplicaSet {
	if r.newSet == nil {
		return r.old
	}
	return append(slices.Clone(r.old), r.newSet)
}

// resize scales the set and records an event.
func (r *rollout) resize(rs *appsv1.ReplicaSet, to int32) bool {
	from := size(rs)
	annotateScale(r.d, rs)
	if from == to {
		return false
	}
	rs.Spec.Replicas = &to
	direction := "up"
	if to < from {
		direction = "down"
	}
	r.plan.Event(corev1.EventTypeNormal, "ScalingReplicaSet", "Scaled %s replica set %s from %d to %d", direction, rs.Name, from, to)
	return true
}

// keepRevision brings an existing new set's annotations up to date, and the
// deployment's revision with it.
func (r *rollout) keepRevision() {
	if r.newSet == nil || r.postponed {
		return
	}
	annotateNew(r.d, r.newSet, nextRevision(r.old))
	r.newSet.Spec.MinReadySeconds = r.d.Spec.MinReadySeconds
	r.plan.Revision = r.newSet.Annotations[revisionAnnotation]
	if progressReason(r.d.Status) == "" {
		r.setProgressing(&r.d.Status, corev1.ConditionTrue, reasonFound, fmt.Sprintf("Found new replica set %q", r.newSet.Name))
	}
}

// ensureNew plans the creation of the template's ReplicaSet, without replicas, unless it exists.
func (r *rollout) ensureNew() error {
	if r.newSet != nil {
		r.keepRevision()
		return nil
	}
	rs, err := newReplicaSet(r.d)
	if err != nil {
		return err
	}
	annotateNew(r.d, rs, nextRevision(r.old))
	r.plan.Revision = rs.Annotations[revisionAnnotation]
	annotateScale(r.d, rs)
	r.newSet = rs
	r.plan.Create = rs
	r.setProgressing(&r.d.Status, corev1.ConditionTrue, reasonCreated, fmt.Sprintf("Created new replica set %q", rs.Name))
	return nil
}

// finish cleans up after a complete rollout, and updates the status.
func (r *rollout) finish() {
	if complete(r.d, &r.d.Status) {
		r.plan.Delete = beyondHistoryLimit(r.d, r.old)
	}
	r.rolloutStatus()
}

// Collides reports whether an existing ReplicaSet with the planned name is a hash collision. It is not if it
// has the same template and the cache was merely stale, or if it belongs to a deleted Deployment of the same
// name and is about to be adopted or deleted.
func Collides(d *appsv1.Deployment, existing *appsv1.ReplicaSet) bool {
	ref := metav1.GetControllerOf(existing)
	if ref != nil && ref.UID != d.UID {
		return ref.Kind != kind.Kind || ref.Name != d.Name
	}
	return !model.Has(existing, &d.Spec.Template)
}
