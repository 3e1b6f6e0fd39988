package setrollout

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
)

// The types of conditions. kstatus, which Helm and Flux use, fails on Stalled for every kind.
const (
	progressing = "Progressing"
	stalled     = "Stalled"
)

// reason returns the reason of the conditions in a phase.
func reason(phase rollout.Phase) string {
	if phase.Final() || phase == rollout.AwaitingApproval {
		return "Rollout" + string(phase)
	}
	return "RolloutStarted"
}

func ours(c metav1.Condition) bool {
	return (c.Type == progressing || c.Type == stalled) && c.Reason == reason(rollout.Phase(strings.TrimPrefix(c.Reason, "Rollout")))
}

// Unsettled reports whether a condition shows a rollout that is running or has failed.
func Unsettled(kind, why string) bool {
	return ours(metav1.Condition{Type: kind, Reason: why}) && why != reason(rollout.Succeeded)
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
	s := r.State
	c := metav1.Condition{Type: progressing, Status: metav1.ConditionTrue, Reason: reason(s.Phase), Message: s.Message, LastTransitionTime: s.Since}
	if !r.State.Failed() {
		return []metav1.Condition{c}
	}
	stall := c
	stall.Type, c.Status = stalled, metav1.ConditionFalse
	return []metav1.Condition{c, stall}
}
