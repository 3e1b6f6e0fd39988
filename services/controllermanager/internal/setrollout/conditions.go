package setrollout

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
)

// The types of conditions. kstatus, which Helm and Flux use, fails on Stalled for every kind.
const (
	progressing = "Progressing"
	stalled     = "Stalled"
)

// The reasons of events and conditions.
const (
	reasonStarted    = "RolloutStarted"
	reasonAwaiting   = "RolloutAwaitingApproval"
	reasonSucceeded  = "RolloutSucceeded"
	reasonRolledBack = "RolloutRolledBack"
	reasonHalted     = "RolloutHalted"
	reasonInvalid    = "InvalidRolloutAnnotation"
)

func ours(c metav1.Condition) bool {
	return (c.Type == progressing || c.Type == stalled) &&
		slices.Contains([]string{reasonStarted, reasonAwaiting, reasonSucceeded, reasonRolledBack, reasonHalted}, c.Reason)
}

// Unsettled reports whether a condition shows a rollout that is running or has failed.
func Unsettled(kind, reason string) bool {
	return ours(metav1.Condition{Type: kind, Reason: reason}) && reason != reasonSucceeded
}

// Conditions returns a set's conditions with those of the rollout added, updated or removed. from and to convert
// the kind's type of condition.
func Conditions[C any](r *Rollout, have []C, from func(C) metav1.Condition, to func(metav1.Condition) C) []C {
	var conditions []metav1.Condition
	for _, c := range have {
		conditions = append(conditions, from(c))
	}
	want := r.conditions()
	conditions = slices.DeleteFunc(conditions, func(c metav1.Condition) bool { return ours(c) && meta.FindStatusCondition(want, c.Type) == nil })
	for _, c := range want {
		meta.SetStatusCondition(&conditions, c)
	}
	var out []C
	for _, c := range conditions {
		out = append(out, to(c))
	}
	return out
}

func (r *Rollout) conditions() []metav1.Condition {
	if r == nil {
		return nil
	}
	c := metav1.Condition{Type: progressing, Status: metav1.ConditionTrue, Reason: reasonStarted, Message: r.State.Message, LastTransitionTime: r.State.Since}
	if phase := r.State.Phase; phase.Final() || phase == rollout.AwaitingApproval {
		c.Reason = "Rollout" + string(phase)
	}
	if !r.State.Failed() {
		return []metav1.Condition{c}
	}
	stall := c
	stall.Type, c.Status = stalled, metav1.ConditionFalse
	return []metav1.Condition{c, stall}
}
