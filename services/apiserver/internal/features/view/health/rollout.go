package health

import (
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Rollout is a checked rollout that has not succeeded, as a workload's conditions show it.
type Rollout struct {
	// Label is the status word, such as "Canary 10%".
	Label string
	// Failure is the condition Stalled after the rollout was rolled back or has halted, and nil otherwise.
	Failure *appsv1.DeploymentCondition
}

// RolloutOf returns a workload's checked rollout. The label is empty if there is none, and while the conditions may
// describe an earlier template.
func RolloutOf(workload registry.Object) (r Rollout) {
	if workload.GetAnnotations()[rollout.StrategyAnnotation] == "" {
		return r
	}
	for _, c := range observedConditions(workload) {
		switch phase := rollout.Phase(strings.TrimPrefix(c.Reason, "Rollout")); {
		case c.Status != "True":
		case c.Type == "Stalled" && (phase == rollout.RolledBack || phase == rollout.Halted):
			return Rollout{string(phase), &c}
		case c.Type == rollout.Condition && !phase.Final():
			r.Label = c.Message
		case phase == rollout.AwaitingApproval:
			r.Label = (&rollout.State{Phase: phase}).Label()
		}
	}
	return r
}

// observedConditions returns the conditions of a workload whose controller has seen its spec.
func observedConditions(workload registry.Object) (all []appsv1.DeploymentCondition) {
	var observed int64
	switch w := workload.(type) {
	case *appsv1.Deployment:
		observed, all = w.Status.ObservedGeneration, w.Status.Conditions
	case *appsv1.StatefulSet:
		observed = w.Status.ObservedGeneration
		for _, c := range w.Status.Conditions {
			all = append(all, appsv1.DeploymentCondition{Type: appsv1.DeploymentConditionType(c.Type), Status: c.Status,
				Reason: c.Reason, Message: c.Message, LastTransitionTime: c.LastTransitionTime})
		}
	case *appsv1.DaemonSet:
		observed = w.Status.ObservedGeneration
		for _, c := range w.Status.Conditions {
			all = append(all, appsv1.DeploymentCondition{Type: appsv1.DeploymentConditionType(c.Type), Status: c.Status,
				Reason: c.Reason, Message: c.Message, LastTransitionTime: c.LastTransitionTime})
		}
	}
	if observed < workload.GetGeneration() {
		return nil
	}
	return all
}

// health requires a label.
func (r Rollout) health(pods replicas) (viewv1.Health, string) {
	switch {
	case r.Failure == nil:
		return progressing, r.Label
	case pods.ready == 0 && pods.desired > 0:
		return failing, r.Label
	}
	return degraded, r.Label
}
