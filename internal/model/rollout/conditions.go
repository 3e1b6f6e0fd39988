package rollout

import (
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Condition is the type of a Deployment's condition that summarizes its State: the reason is the Phase, and the
// message is the Label. It serves readers that have only the workload.
//
// The condition is False with the reason Succeeded if a pause has followed a complete rollout.
const Condition = "muster.io/Rollout"

// PhaseOf returns the phase of a checked rollout that has not succeeded, and the workload's condition whose reason
// gives that phase. The phase is empty if there is none, and while the conditions may describe an earlier template.
// The conditions of a DaemonSet or StatefulSet name only AwaitingApproval, RolledBack and Halted; in the other phases,
// the set's status withholds an updated pod.
func PhaseOf(workload metav1.Object) (phase Phase, source *appsv1.DeploymentCondition) {
	if workload.GetAnnotations()[StrategyAnnotation] == "" {
		return "", nil
	}
	for _, c := range observedConditions(workload) {
		named := Phase(strings.TrimPrefix(c.Reason, "Rollout"))
		running := c.Type == Condition && !named.Final()
		switch {
		case c.Status != corev1.ConditionTrue:
		case c.Type == "Stalled" && named.Failed():
			return named, &c
		case running || named == AwaitingApproval:
			phase = named
			source = &c
		}
	}
	return phase, source
}

// observedConditions returns the conditions of a workload whose controller has seen its spec.
func observedConditions(workload metav1.Object) []appsv1.DeploymentCondition {
	if _, _, observed := describe(workload); observed < workload.GetGeneration() {
		return nil
	}
	var all []appsv1.DeploymentCondition
	add := func(kind string, status corev1.ConditionStatus, reason, message string, since metav1.Time) {
		all = append(all, appsv1.DeploymentCondition{
			Type:               appsv1.DeploymentConditionType(kind),
			Status:             status,
			Reason:             reason,
			Message:            message,
			LastTransitionTime: since,
		})
	}
	switch w := workload.(type) {
	case *appsv1.Deployment:
		return w.Status.Conditions
	case *appsv1.StatefulSet:
		for _, c := range w.Status.Conditions {
			add(string(c.Type), c.Status, c.Reason, c.Message, c.LastTransitionTime)
		}
	case *appsv1.DaemonSet:
		for _, c := range w.Status.Conditions {
			add(string(c.Type), c.Status, c.Reason, c.Message, c.LastTransitionTime)
		}
	}
	return all
}
