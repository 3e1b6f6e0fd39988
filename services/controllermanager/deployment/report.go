package deployment

import (
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	model "github.com/musterhq/muster/internal/model/rollout"
)

const (
	// conditionStalled makes kstatus, and so Helm and Flux, report a failure. Its reason is the phase.
	conditionStalled appsv1.DeploymentConditionType = "Stalled"
	// reasonChecking is the reason of the Progressing condition while the progress deadline is suspended.
	reasonChecking = "RolloutChecking"
)

func stalled(d *appsv1.Deployment) bool {
	c := condition(d.Status, conditionStalled)
	return c != nil && (c.Reason == string(model.RolledBack) || c.Reason == string(model.Halted))
}

// clearConditions removes the conditions of a rollout that is over.
func (c *checked) clearConditions() {
	if c.State == nil || c.State.Phase == model.Succeeded {
		removeRolloutCondition(&c.d.Status, corev1.ConditionTrue)
	}
	if stalled(c.d) && (!c.State.Failed() || c.postponed) {
		c.restartDeadline()
	}
}

// restartDeadline replaces the conditions of the previous attempt.
func (c *checked) restartDeadline() {
	if stalled(c.d) {
		removeCondition(&c.d.Status, conditionStalled)
	}
	removeCondition(&c.d.Status, appsv1.DeploymentProgressing)
	c.setProgressing(&c.d.Status, corev1.ConditionTrue, reasonUpdated, fmt.Sprintf("Deployment %q is progressing.", c.d.Name))
	c.markPaused()
}

// counts is the status without the rollout's conditions. Before the verdict, its numbers never match those of a
// complete rollout, even if no stable pod is left, as with the Recreate strategy.
func (c *checked) counts() appsv1.DeploymentStatus {
	s := c.calculate()
	checking := c.State != nil && !c.State.Phase.Final()
	if checking && s.UpdatedReplicas == s.Replicas && s.Replicas >= desired(c.d) {
		s.UpdatedReplicas = max(0, desired(c.d)-1)
	}
	return s
}

// deadlineSuspended reports whether the rollout does not wait for the new set's pods, or waits for a lost node.
// The set may be smaller than the step needs while other pods terminate or are held.
func (c *checked) deadlineSuspended() bool {
	if c.State == nil || c.State.Phase.Final() {
		return false
	}
	lost := func(pod *corev1.Pod) bool { return podstate.FailureOf(pod).Cause == podstate.NodeNotReady }
	available := reliablyAvailable(c.latest) >= min(size(c.latest), c.newTarget())
	return available || slices.ContainsFunc(c.podsOf(c.latest), lost)
}

// overdue reports whether the step's pods have missed the progress deadline.
func (c *checked) overdue() bool {
	if c.deadlineSuspended() || progressReason(c.d.Status) == reasonChecking {
		return false
	}
	s := c.counts()
	return !progressing(&c.d.Status, &s) && timedOut(c.d, &c.d.Status, c.now)
}

// report sets the status.
func (c *checked) report() {
	if progressReason(c.d.Status) == reasonChecking && !c.deadlineSuspended() {
		c.restartDeadline()
	}
	s := c.counts()
	if c.State == nil || c.State.Phase == model.Succeeded {
		removeRolloutCondition(&s, corev1.ConditionTrue)
	} else {
		setMessage(&s, c.newCondition(model.Condition, corev1.ConditionTrue, string(c.State.Phase), c.State.Label()))
	}
	switch {
	case c.State.Failed() && !c.postponed:
		// No other reason makes kubectl, Helm, Flux and Argo CD all fail.
		setMessage(&s, c.newCondition(appsv1.DeploymentProgressing, corev1.ConditionFalse, reasonTimedOut, c.State.Message))
		setMessage(&s, c.newCondition(conditionStalled, corev1.ConditionTrue, string(c.State.Phase), c.State.Message))
	case c.d.Spec.Paused:
	case c.deadlineSuspended():
		setMessage(&s, c.newCondition(appsv1.DeploymentProgressing, corev1.ConditionTrue, reasonChecking, c.State.Message))
	default:
		c.progressStatus(s)
		return
	}
	c.setReplicaFailure(&s)
	c.status(s)
}

// setMessage stores a condition even if only its message changed.
func setMessage(s *appsv1.DeploymentStatus, c appsv1.DeploymentCondition) {
	setCondition(s, c)
	if stored := condition(*s, c.Type); stored.Message != c.Message {
		stored.Message = c.Message
		stored.LastUpdateTime = c.LastUpdateTime
	}
}
