package health

import (
	appsv1 "k8s.io/api/apps/v1"

	"github.com/musterhq/muster/internal/model/rollout"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Rollout is a checked rollout that has not succeeded, as a workload's conditions show it.
type Rollout struct {
	Phase rollout.Phase
	// Label is the status word, such as "Canary 10%". It is only for display.
	Label string
	// Failure is the condition Stalled after the rollout was rolled back or has halted, and nil otherwise.
	Failure *appsv1.DeploymentCondition
}

// RolloutOf returns a workload's checked rollout. It is zero if there is none, and while the conditions may describe an
// earlier template.
func RolloutOf(workload registry.Object) Rollout {
	phase, source := rollout.PhaseOf(workload)
	state := rollout.State{Phase: phase}
	r := Rollout{Phase: phase, Label: state.Label()}
	inStep := phase == rollout.Starting || phase == rollout.Observing
	switch {
	case phase.Failed():
		r.Failure = source
	case inStep && source.Message != "":
		r.Label = source.Message // It adds the step's weight, which no field of a Deployment has.
	}
	return r
}

// health requires a phase.
func (r Rollout) health(pods replicas) (viewv1.Health, string) {
	switch {
	case !r.Phase.Failed():
		return progressing, r.Label
	case pods.ready == 0 && pods.desired > 0:
		return failing, r.Label
	}
	return degraded, r.Label
}
