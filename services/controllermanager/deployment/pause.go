package deployment

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	model "github.com/musterhq/muster/internal/model/rollout"
)

// markPaused keeps the progress deadline from running while the Deployment is paused.
func (r *rollout) markPaused() {
	reason := progressReason(r.d.Status)
	switch {
	case !hasDeadline(r.d) || reason == reasonTimedOut:
	case r.d.Spec.Paused && reason != reasonPaused:
		r.setPauseCondition(reasonPaused, "Deployment is paused")
	case !r.d.Spec.Paused && reason == reasonPaused:
		r.setPauseCondition(reasonResumed, "Deployment is resumed")
	}
}

// setPauseCondition overwrites the Progressing condition, and records in the completion condition whether the rollout
// was complete. A first revision has no rollout state, so nothing else says that a checked rollout can roll back to it.
func (r *rollout) setPauseCondition(reason, message string) {
	s := &r.d.Status
	record := r.d.Annotations[model.StrategyAnnotation] != "" && wasComplete(*s)
	removeCompletion(s)
	if record {
		setCondition(s, r.newCondition(model.Condition, corev1.ConditionFalse, string(model.Succeeded), "The rollout is complete."))
	}
	r.setProgressing(s, corev1.ConditionUnknown, reason, message)
}

// wasComplete reports whether the last rollout finished, even if its pods are unavailable now.
func wasComplete(s appsv1.DeploymentStatus) bool {
	c := condition(s, appsv1.DeploymentProgressing)
	if c == nil {
		return false
	}
	return c.Reason == reasonAvailable || hasCompletion(s)
}

// hasCompletion reports whether the status has a completion condition that was written together with its Progressing
// condition. It becomes false when the Deployment makes progress again.
func hasCompletion(s appsv1.DeploymentStatus) bool {
	completion := condition(s, model.Condition)
	pause := condition(s, appsv1.DeploymentProgressing)
	if completion == nil || pause == nil {
		return false
	}
	return completion.Status == corev1.ConditionFalse &&
		pause.Status == corev1.ConditionUnknown &&
		completion.LastUpdateTime.Equal(&pause.LastUpdateTime)
}

func removeCompletion(s *appsv1.DeploymentStatus) { removeRolloutCondition(s, corev1.ConditionFalse) }

// removeRolloutCondition removes model.Condition if it has the given status. It is True for the phase of a rollout,
// and False as the completion condition.
func removeRolloutCondition(s *appsv1.DeploymentStatus, status corev1.ConditionStatus) {
	if c := condition(*s, model.Condition); c != nil && c.Status == status {
		removeCondition(s, model.Condition)
	}
}
