package deployment

import (
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// calculate aggregates the sets into a status, including the Available condition.
func (r *rollout) calculate() appsv1.DeploymentStatus {
	all := r.all()
	available := total(all, func(rs *appsv1.ReplicaSet) int32 { return rs.Status.AvailableReplicas })
	s := appsv1.DeploymentStatus{
		ObservedGeneration:  r.d.Generation,
		Replicas:            total(all, func(rs *appsv1.ReplicaSet) int32 { return rs.Status.Replicas }),
		ReadyReplicas:       total(all, func(rs *appsv1.ReplicaSet) int32 { return rs.Status.ReadyReplicas }),
		AvailableReplicas:   available,
		UnavailableReplicas: max(0, total(all, size)-available),
		TerminatingReplicas: terminating(all),
		CollisionCount:      r.d.Status.CollisionCount,
		Conditions:          slices.Clone(r.d.Status.Conditions),
	}
	if r.newSet != nil {
		s.UpdatedReplicas = r.newSet.Status.Replicas
	}
	if available >= desired(r.d)-maxUnavailable(r.d) {
		setCondition(&s, r.newCondition(appsv1.DeploymentAvailable, corev1.ConditionTrue,
			"MinimumReplicasAvailable", "Deployment has minimum availability."))
	} else {
		setCondition(&s, r.newCondition(appsv1.DeploymentAvailable, corev1.ConditionFalse,
			"MinimumReplicasUnavailable", "Deployment does not have minimum availability."))
	}
	return s
}

// terminating sums the sets' terminatingReplicas, or returns nil if any set does not report it.
func terminating(sets []*appsv1.ReplicaSet) *int32 {
	var sum int32
	for _, rs := range sets {
		if rs.Status.TerminatingReplicas == nil {
			return nil
		}
		sum += *rs.Status.TerminatingReplicas
	}
	return &sum
}

// status plans the status, without a completion condition that has outlived its pause.
func (r *rollout) status(s appsv1.DeploymentStatus) {
	if !hasCompletion(s) {
		removeCompletion(&s)
	}
	r.plan.Status = &s
}

// rolloutStatus updates the rollout's conditions and schedules the next deadline check.
func (r *rollout) rolloutStatus() { r.progressStatus(r.calculate()) }

func (r *rollout) progressStatus(s appsv1.DeploymentStatus) {
	done := s.Replicas == s.UpdatedReplicas && progressReason(s) == reasonAvailable
	if !hasDeadline(r.d) {
		removeCondition(&s, appsv1.DeploymentProgressing)
	} else if !done {
		r.progress(&s)
	}
	r.setReplicaFailure(&s)
	r.status(s)
	if c := condition(s, appsv1.DeploymentProgressing); c != nil && c.Reason != reasonTimedOut && !complete(r.d, &s) {
		r.plan.Requeue(max(0, deadline(r.d, c).Sub(r.now)) + time.Second) // The timestamps of conditions are truncated.
	}
}

func (r *rollout) setReplicaFailure(s *appsv1.DeploymentStatus) {
	if failure := replicaFailure(r.all()...); failure != nil {
		setCondition(s, *failure)
	} else {
		removeCondition(s, appsv1.DeploymentReplicaFailure)
	}
}

func (r *rollout) progress(s *appsv1.DeploymentStatus) {
	subject := fmt.Sprintf("Deployment %q", r.d.Name)
	if r.newSet != nil {
		subject = fmt.Sprintf("ReplicaSet %q", r.newSet.Name)
	}
	switch {
	case complete(r.d, s):
		r.setProgressing(s, corev1.ConditionTrue, reasonAvailable, subject+" has successfully progressed.")
	case progressing(&r.d.Status, s):
		r.setProgressing(s, corev1.ConditionTrue, reasonUpdated, subject+" is progressing.")
		c := condition(*s, appsv1.DeploymentProgressing)
		c.Message = subject + " is progressing."
		c.LastUpdateTime = metav1.NewTime(r.now) // Each step restarts the deadline.
	case timedOut(r.d, s, r.now):
		r.setProgressing(s, corev1.ConditionFalse, reasonTimedOut, subject+" has timed out progressing.")
	}
}

// replicaFailure returns the ReplicaFailure condition of the last set that has one.
func replicaFailure(sets ...*appsv1.ReplicaSet) *appsv1.DeploymentCondition {
	for _, rs := range slices.Backward(sets) {
		for _, c := range rs.Status.Conditions {
			if c.Type == appsv1.ReplicaSetReplicaFailure && c.Status == corev1.ConditionTrue {
				return &appsv1.DeploymentCondition{
					Type:               appsv1.DeploymentReplicaFailure,
					Status:             c.Status,
					Reason:             c.Reason,
					Message:            c.Message,
					LastUpdateTime:     c.LastTransitionTime,
					LastTransitionTime: c.LastTransitionTime,
				}
			}
		}
	}
	return nil
}
